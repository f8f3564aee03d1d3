import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { explains, type Approval } from '../comparison/approval.ts';
import { APPROVED } from '../comparison/approved.ts';
import { loadBuild } from '../comparison/build.ts';
import { gapsOf } from '../comparison/exempt.ts';
import { differencesOf, samplesOf, type Facts } from '../comparison/facts.ts';
import { calls } from '../comparison/programs/calls.ts';

it('each listed correction names a test that exists', () => {
  const missing = APPROVED.filter((one) => one.kind === 'correction').filter(
    ({ test }) =>
      !readFileSync(join(import.meta.dirname, '../..', test.file), 'utf8').includes(test.title),
  );
  expect(missing).toEqual([]);
});

it.each<[string, Facts[], Facts[], string[]]>([
  ['a new fact', [{}], [{ fails: 1 }], ['fails']],
  ['a lost fact', [{ resolves: 1 }], [{}], ['resolves']],
  ['a tenth fewer successes', [{ resolves: 100 }], [{ resolves: 90 }], ['resolves']],
  ['a later time', [{ 'at (ms)': 4_000 }], [{ 'at (ms)': 5_000 }], ['at (ms)']],
  [
    'jitter',
    [{ 'at (ms)': 4_000, 'a sends GET': 9 }],
    [{ 'at (ms)': 4_300, 'a sends GET': 10 }],
    [],
  ],
  ['the time of something that did not happen', [{ 'at (ms)': 4_000 }], [{}], []],
  ['a fact that depends on the seed', [{}, { fails: 1 }], [{ fails: 1 }, { fails: 1 }], []],
])('the comparison judges %s', (_, before, after, facts) => {
  expect(differencesOf(before, after).map(({ fact }) => fact)).toEqual(facts);
});

it.each([
  ['self emits long-wait', 0, true],
  ['self emits long-wait', 2, false],
  ['self call fails with LOST', 0, false],
  ['self work aborts with LOST', 0, false],
  ['self close resolves, longest (ms)', 0, false],
])('whether an addition can explain "%s" that was %i is %s', (fact, before, isExplained) => {
  const addition: Approval = { kind: 'addition', change: 'anything', programs: /./, facts: /./ };
  expect(explains(addition, 'a program', { fact, before, after: 1 })).toBe(isExplained);
});

it.each([
  ['a sends PUT x', 2, true],
  ['a sends PUT x', 0, false],
  ['a.run resolves', 2, false],
  ['a.run resolves, longest (ms)', 2, false],
])('whether a tie can explain "%s" that goes from %i to 1 is %s', (fact, before, isExplained) => {
  const tie: Approval = { kind: 'tie', change: 'anything', programs: /./, facts: /./ };
  expect(explains(tie, 'a program', { fact, before, after: 1 })).toBe(isExplained);
});

it('each run is a sample of a count, but not of the time of something that did not happen', () => {
  const happened = { waits: 1, 'at (ms)': 4_000 };
  const runs = [
    [happened, {}, {}],
    [happened, happened, {}],
  ] as const;
  expect([samplesOf('waits', ...runs), samplesOf('at (ms)', ...runs)]).toEqual([3, 1]);
});

it('each compared entry point runs its work', async () => {
  const build = await loadBuild(undefined);
  const idle: string[] = [];
  for (const program of calls(false)) {
    if (!program.name.includes('returns, alone')) continue;
    const facts = await program.run(build, 1);
    if (!facts['self starts its work']) idle.push(program.name);
  }
  // This one is rejected, because its enclosing hold has expired.
  expect(idle).toEqual(['@Locked as a cleanup returns, alone, long-lived']);
});

it('an uncalled method needs an exemption, and an exemption needs an uncalled method', () => {
  const exempt = [{ methods: /^Lock\.status$/, reason: 'any' }];
  expect(gapsOf(['Lock.status'], exempt)).toEqual([]);
  expect(gapsOf(['Lock.run'], exempt)).toEqual([
    expect.stringContaining('No program calls Lock.run'),
    expect.stringContaining('remove it'),
  ]);
});
