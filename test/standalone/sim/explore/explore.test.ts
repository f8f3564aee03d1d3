import { describe, expect, test } from 'vitest';
import { timelineOf } from '../timeline.ts';
import { testedMark } from '../world/server-load.ts';
import { execute } from './execute.ts';
import { PROGRAMS, type Program, type ProgramName } from './programs.ts';
import { formatSchedule, parseSchedule } from './schedule.ts';
import { search } from './search.ts';

const RESULTS: Record<ProgramName, string> = {
  mutex: 'a works, b works, c works',
  'read-write': 'a works, b works, c works',
  semaphore: 'a works, b works, c works',
  'mixed-limits': 'a works, b works, c works',
  'pass-permit': 'a works, a works, a works, b works',
  'lock-all': 'a works, a works, b works, b works',
  election: 'a works, b works, c works',
  try: 'a works, b misses, b works',
  timeout: 'a works, a works, b misses, b works',
  'timeout-0': 'a works, b misses, b works',
  extend: 'a stops, a works, a works, b works',
  'request-release': 'a works, a yields, b works',
  rejoin: 'a works, a works, a yields, b works',
  'extend-permit': 'a works, b works, c works',
  downgrade: 'a works, a works, b works, c works',
  'failed-mark': 'a works, b works, c misses',
};

test.each(Object.entries(RESULTS))(
  'without deviations, the program %s has the results: %s',
  async (name, expected) => {
    const { world, finding } = await execute(PROGRAMS[name as ProgramName], []);
    expect(finding).toBeUndefined();
    const results = world.notes.map(({ line }) => line.replace('  ', ' '));
    expect(results.sort().join(', ')).toBe(expected);
  },
);

test.each<[ProgramName, string, RegExp]>([
  ['rejoin', 'replace', /"queue\.[^"]+":"[^"]*session=a-/],
  ['extend-permit', 'patch', /"op":"test".*until/],
  ['downgrade', 'replace', /session=a-[^"]*mode=shared/],
])('the program %s sends the write that it is meant to explore', async (name, verb, body) => {
  const { world } = await execute(PROGRAMS[name], []);
  const sent = world.requests.filter((one) => one.process === 'a' && one.verb === verb);
  expect(sent.map((one) => JSON.stringify(one.body))).toContainEqual(expect.stringMatching(body));
});

test('the program failed-mark has a join that fails and is retried', async () => {
  const { world } = await execute(PROGRAMS['failed-mark'], []);
  expect(world.requests.filter((one) => testedMark(one))).toMatchObject([
    { process: 'b', result: { kind: 'done' } },
    { process: 'c', result: { status: 422 } },
    { process: 'c', result: { kind: 'done' } },
  ]);
});

test('the search runs each combination of deviations once', async () => {
  const runs: string[] = [];
  const sleepThrice: Program = {
    async a(caller) {
      const { host } = caller.process;
      let pauses = '';
      while (pauses.length < 3) {
        const from = host.now();
        await caller.sleep(1);
        pauses += host.now() - from > 1 ? 'P' : '-';
      }
      runs.push(pauses);
    },
  };
  expect(await search(sleepThrice, 2)).toEqual({ schedules: 7 });
  expect(runs).toEqual(['---', 'P--', '-P-', '--P', 'PP-', 'P-P', '-PP']);
});

describe('if one process creates a Lease while another reads it twice', () => {
  const race: Program = {
    async a(caller) {
      const lease = { metadata: { name: 'x', namespace: 'default' } };
      const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
      caller.note(
        (await caller.process.requests.request({ method: 'POST', path, body: lease })).kind,
      );
    },
    async b(caller) {
      for (const ms of [0, 10]) {
        await caller.sleep(ms);
        caller.note((await caller.process.api.get('x')).kind === 'done' ? 'found' : 'missing');
      }
    },
  };

  test.each([
    ['none', 'done found found'],
    ['2:reorder', 'missing done found'],
    ['2:delay', 'missing missing unknown'],
    ['2:reset', 'unknown missing missing'],
    ['2:reset,5:arrive-2', 'unknown missing found'],
    ['2:crash', 'found found'],
    ['2:crash,3:delay', 'missing missing'],
    ['4:reset', 'unknown found found'],
    ['4:pause', 'found found done'],
  ])(
    'the schedule %s gives "%s", and the write is stored in the end',
    async (schedule, expected) => {
      const { world, finding } = await execute(race, parseSchedule(schedule) ?? []);
      expect(finding).toBeUndefined();
      expect(world.notes.flatMap(({ line }) => /^. +(\w+)$/.exec(line)?.[1] ?? []).join(' ')).toBe(
        expected,
      );
      expect(world.store.peek('x')).toBeDefined();
    },
  );
});

test('a printed schedule replays its failure line by line', async () => {
  const leaksAfterDoubt: Program = {
    async a({ process }) {
      const held = await process.acquire('x');
      if (process.eventsOf('doubt').length === 0) await held.release();
    },
  };
  const { failure } = await search(leaksAfterDoubt, 1);
  expect(failure?.message).toContain('a new process gets each lock');
  const printed = formatSchedule(failure?.schedule ?? []);
  const { world, finding } = await execute(leaksAfterDoubt, parseSchedule(printed) ?? []);
  expect(finding?.invariant).toBe('stuck');
  expect(timelineOf(world)).toEqual(failure?.timeline);
});

test.each<[string, Program['a'], string]>([
  ['never finishes', () => new Promise(() => undefined), 'each surviving caller finishes'],
  ['throws', () => Promise.reject(new Error('thrown')), 'thrown'],
  [
    'leaves a rejection unhandled',
    () => Promise.resolve(void Promise.reject(new Error('ignored'))),
    'ignored',
  ],
])('a run fails if a caller %s', async (_, a, message) => {
  expect((await execute({ a }, [])).finding?.message).toContain(message);
});
