import { expect, it } from 'vitest';
import { loadBuild } from '../comparison/build.ts';
import { differencesOf, samplesOf, violationsIn, type Facts } from '../comparison/facts.ts';
import { calls } from '../comparison/programs/calls.ts';
import { detailsOf, summaryOf, type Result } from '../comparison/report.ts';
import { Trace } from '../comparison/trace.ts';

function result(program: string, facts: Record<string, [number, number]>): Result {
  const differences = Object.entries(facts).map(([fact, [before, after]]) => ({
    fact,
    before,
    after,
  }));
  return { program, differences, violations: [] };
}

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

it('a violation counts even if only one seed shows it', () => {
  const trace = new Trace(() => 0);
  trace.count('self call fails with LOST');
  trace.violation('stale data passed the fence');
  expect(violationsIn([{}, trace.facts, {}])).toEqual(['violation: stale data passed the fence']);
});

it('the report lists a change once for all processes, with its subjects and its largest example', () => {
  const lines = summaryOf([
    result('job.run: alone', { 'self emits lost, first at (ms)': [1_000, 4_000] }),
    result('lock.run: paused', { 'rival-a emits lost, last at (ms)': [1_000, 9_000] }),
    result('lock.run: alone', { 'self emits lost, first at (ms)': [1_000, 2_000] }),
    result('lock.run: unchanged', {}),
  ]);
  expect(lines.filter(Boolean)).toEqual([
    '## Only times',
    'emits lost: later',
    '  in 3 programs: lock.run (2), job.run (1)',
    '  such as "lock.run: paused"',
    '    rival-a emits lost, last at (ms): 1000 -> 9000',
  ]);
});

it('the report begins with results, keeps opposite changes apart, and joins changes of the same programs', () => {
  const lines = summaryOf([
    result('a: one', { 'self sends PUT x': [1, 2] }),
    result('a: two', { 'self sends PUT x': [2, 1] }),
    result('b: one', { 'self.lock.run fails with LOST': [0, 1], 'self.lock.run resolves': [1, 0] }),
  ]);
  expect(lines.filter((line) => !line.startsWith(' '))).toEqual([
    ...['', '## Results', '', 'run fails with LOST: more', 'run resolves: fewer'],
    ...['', '## Only requests', '', 'sends PUT: more', '', 'sends PUT: fewer'],
  ]);
});

it('only the details have the times and requests of a program whose events differ', () => {
  const results = [result('a: one', { 'self emits lost': [0, 1], 'self sends PUT x': [1, 2] })];
  expect(summaryOf(results).join()).toContain('emits lost');
  expect(summaryOf(results).join()).not.toContain('sends PUT');
  expect(detailsOf(results).join()).toContain('sends PUT');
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
  expect(idle).toEqual(['@Locked as a cleanup: returns, alone, long-lived']);
});
