import { describe, expect, it } from 'vitest';
import { serverLockFacts, placeholderSession } from '../../../src/inspect/served.ts';
import { listing } from '../../../src/admin/commands/ls/listing.ts';
import type { SessionFacts } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { EntryInfo, LockSnapshot } from '../../../src/lock-server/server/queries.ts';
import { AT, described } from '../support/leases.ts';

function entry(session: string, id: number, more: Partial<EntryInfo> = {}): EntryInfo {
  return {
    session,
    id,
    mode: 'exclusive',
    weight: 1,
    of: 1,
    data: null,
    fence: null,
    asked: null,
    since: AT - 60_000,
    ...more,
  };
}

function shown(reported: LockSnapshot, sessions = new Map<string, SessionFacts>()) {
  const facts = serverLockFacts(reported, { namespace: 'shop', server: 'orders' }, sessions);
  const snapshot = new Snapshot([...sessions.values(), facts], AT);
  return {
    line: [...listing(snapshot, [facts], { namespaces: false, wide: false })][1],
    text: described(snapshot, facts).join('\n'),
  };
}

const read = (session: string): [string, SessionFacts] => [
  session,
  placeholderSession(session, 'shop', AT),
];

describe('the view of a lock on a lock server', () => {
  it('works without permission to read sessions, and shows the total number of waiters', () => {
    const queue = Array.from({ length: 100 }, (_, id) => entry('ship-2-0b', id));
    const asked = entry('ship-1-0a', 7, { fence: '17', asked: 'a deployment waits' });
    const reported = {
      lock: 'order 17',
      holders: [asked],
      holding: 1,
      weight: 1,
      queue,
      waiting: 250,
    };
    const { line, text } = shown(reported, new Map([read('ship-1-0a'), read('ship-2-0b')]));
    expect(line).toMatch(/^order 17 +ship-1-0a +held +60s +250 +60s$/);
    expect(text).toMatch(/^ {2}Process +ship-1$/m);
    expect(text).toMatch(/^ {2}Session +live: \? of its ttl left$/m);
    expect(text).toMatch(/^ {2}Attempt +0a\.7, /m);
    expect(text).toMatch(/^ {2}Release +requested: a deployment waits$/m);
    expect(text).toMatch(/^Queue +250 waiting/m);
    expect(text).toMatch(/^ {2}and 150 more$/m);
    expect(text).toMatch(/^ {2}leasehold release 'order 17' --server orders --ask -n shop$/m);
  });

  it('shows the total number of held permits even if the lock server lists only some holders', () => {
    const holder = entry('ship-1-0a', 1, { mode: 'permit', weight: 2, of: 500 });
    const reported = { lock: 'pool', holders: [holder], holding: 180, weight: 360 };
    const { line } = shown({ ...reported, queue: [], waiting: 0 }, new Map([read('ship-1-0a')]));
    expect(line).toMatch(/^pool +360 of 500 permits +held/);
  });

  it('given a dead holder, advises the user to wait for the lock server to free the lock', () => {
    const reported = { lock: 'order', holders: [entry('gone-0c', 1)], holding: 1, weight: 1 };
    const { text } = shown({ ...reported, queue: [], waiting: 0 });
    expect(text).toMatch(/^State +missing$/m);
    expect(text).toMatch(/^ {2}No action is needed: the lock server frees the lock/m);
  });
});
