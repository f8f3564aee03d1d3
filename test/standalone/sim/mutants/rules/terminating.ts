import type { Rules } from '../mutant.ts';

const TERMINATING = { test: 'test/standalone/across-primitives/terminating.test.ts' };

export const terminating: Rules = {
  'terminating-is-granted': {
    rule: 'Settle grants nothing, and',
    without: 'An older waiter holds the lock when the record vanishes.',
    file: 'src/protocol/settle.ts',
    find: '|| record.isTerminating',
    replace: '',
    shownBy: TERMINATING,
  },
  'terminating-is-handed-over': {
    rule: 'a handover patch fails',
    without: 'A holder that has not seen the deletion grants the lock.',
    file: 'src/protocol/handover-patch.ts',
    find: "test('/metadata/deletionTimestamp', undefined),",
    replace: '',
    shownBy: TERMINATING,
  },
  'terminating-local-turn': {
    rule: 'A holder that has seen the deletion passes the lock to no other caller',
    without: 'A busy process still holds the lock when the record vanishes.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: '&& !this.#isTerminating',
    replace: '',
    shownBy: TERMINATING,
  },
  'terminating-grant-is-accepted': {
    rule: 'A waiter ignores such a grant',
    without: 'The waiter holds beside the process that creates the record again.',
    file: 'src/primitives/lock/attempt-position.ts',
    find: 'if (record.isTerminating)',
    replace: 'if (record.isTerminating && record.holders[0]?.id !== attempt.id)',
    shownBy: TERMINATING,
  },
  'terminating-ungates': {
    rule: 'the operator ungates no Pod',
    without: 'The Pod runs beside the next holder.',
    file: 'src/protocol/pod-lock/wait-reason.ts',
    find: "if (record.isTerminating) return 'lease-terminating';",
    replace: '',
    shownBy: TERMINATING,
  },
  'terminating-election': {
    rule: 'No candidate takes an election',
    without: 'The leader works beside a candidate that creates the Lease again.',
    file: 'src/primitives/election/campaign.ts',
    find: 'lease && isTerminating(lease)',
    replace: 'false',
    shownBy: TERMINATING,
  },
  'terminating-job': {
    rule: 'no run of a job begins',
    without: 'The record forgets the run, and another process begins one.',
    file: 'src/primitives/schedule/begin.ts',
    find: 'isTerminating(record.lease)',
    replace: 'false',
    shownBy: TERMINATING,
  },
};
