// @module-tag long
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../support/world/helpers.ts';
import { expectNoCrash, forAll } from '../budget.ts';
import { PREVIOUS, REMOVED, type Edit } from './edits.ts';
import { PROGRAMS, type Program } from './programs.ts';
import { EDITORS, Trial, type Editor } from './trial.ts';

async function expectNoLoop(program: Program, editor: Editor, edit: Edit): Promise<void> {
  const trial = new Trial();
  await trial.runWith(program, editor, edit);
  expect(trial.loops, JSON.stringify(edit)).toEqual([]);
}

describe('no content of a Lease causes a loop of requests without a pause', () => {
  expectNoCrash();

  it.each(Object.keys(PROGRAMS) as Program[])('%s, with random edits', async (program) => {
    const undisturbed = new Trial();
    const edits = await undisturbed.findEdits(program);
    expect(undisturbed.loops).toEqual([]);
    expect(undisturbed.errors).toEqual([]);
    await forAll(6, [fc.constantFrom(...EDITORS), fc.noBias(fc.nat())], (editor, index) =>
      expectNoLoop(program, editor, must(edits[index % edits.length])),
    );
  });

  it('job, with a run whose TTL is 0', () =>
    expectNoLoop('job', 'person', {
      role: 'state',
      section: 'annotations',
      key: 'schedule.leasehold.dev/run',
      part: 'ttl',
      value: '0',
    }));

  it.each([
    ['operator', 'person', 'session', 'spec', 'holderIdentity', REMOVED],
    ['lock', 'webhook', 'session', 'spec', 'holderIdentity', ''],
    ['lock', 'webhook', 'session', 'spec', 'leaseDurationSeconds', REMOVED],
    ['job', 'webhook', 'session', 'spec', 'holderIdentity', ''],
    ['lock', 'webhook that starts later', 'session', 'spec', 'holderIdentity', REMOVED],
    ['lock server', 'webhook that starts later', 'session', 'spec', '*', REMOVED],
    ['operator', 'webhook that starts later', 'session', 'spec', '*', REMOVED],
    ['lock', 'webhook', 'lock', 'annotations', '*', PREVIOUS],
    ['operator', 'webhook', 'lock', 'annotations', '*', PREVIOUS],
    ['shards', 'webhook', 'lock', 'annotations', '*', REMOVED],
    ['priorities', 'webhook', 'lock', 'annotations', '*', REMOVED],
    ['priorities', 'webhook', 'election', 'annotations', '*', PREVIOUS],
  ] as const)(
    '%s, with a %s that sets %s %s %s to "%s"',
    (program, editor, role, section, key, value) =>
      expectNoLoop(program, editor, { role, section, key, value }),
  );
});
