import { beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../../harness/process/program.ts';
import { withoutBreaks } from '../breaks.ts';
import { VERSIONS, type Version } from './builds.ts';
import { MixedCluster, withoutTimes, type Application } from './mixed-cluster.ts';

type Document = Readonly<Record<string, unknown>>;

let cluster: MixedCluster;
let older: Application;

/** Lets both versions create Leases of every kind: locks, semaphores, elections, groups, jobs, counters and latches. */
beforeAll(async () => {
  cluster = await MixedCluster.begin('released');
  const all = await Promise.all(VERSIONS.map((version) => cluster.join(version, version)));
  for (const one of all) {
    await one.call('lock', `lock-${one.name}`);
    await one.call('read', 'book');
    await one.call('permits', 'desks', 1, 3);
    await one.call('lead', `election-${one.name}`, 'http://here');
    await one.call('join', 'crew');
    await one.call('runDaily', `job-${one.name}`);
    await one.call('add', 'counter', 20);
    await one.call('countDown', 'latch', 3);
  }
  for (const [one, other] of [all, all.toReversed()]) {
    if (!one || !other) continue;
    // Each process waits for the lock that the other process holds. These calls never succeed, so the test does not
    // await them.
    one.call('lock', `lock-${other.name}`).catch(() => undefined);
    await one.call('waits', `lock-${other.name}`);
  }
  [older] = all as [Application];
  return () => cluster[Symbol.asyncDispose]();
});

async function json(version: Version, ...words: readonly string[]): Promise<Document> {
  const { code, output, errors } = await cluster.run(version, ...words, '-o', 'json');
  expect({ version, words, code, errors }).toMatchObject({ code: 0 });
  return JSON.parse(output, withoutTimes) as Document;
}

function fieldsOf(document: unknown, command: string): string[] {
  return Object.keys(withoutBreaks(document, command) as object);
}

describe('the current CLI prints all fields that the released CLI prints, for the command', () => {
  it.for([
    ['ls --kind all'],
    ['ls --kind lock -A'],
    ['describe lock-released'],
    ['describe lock-current'],
    ['describe desks'],
    ['describe election-current'],
    ['describe job-current'],
    ['describe counter'],
  ])('%s', async ([words = '']) => {
    const released = withoutBreaks(await json('released', ...words.split(' '))) as Document;
    // The current version may have more fields.
    expect(await json('current', ...words.split(' '))).toMatchObject(released);
  });

  it('doctor', async () => {
    const [released, current] = await Promise.all(
      VERSIONS.map(async (version) => (await json(version, 'doctor')).findings as Document[]),
    );
    for (const finding of released ?? []) {
      expect(current).toContainEqual(expect.objectContaining({ check: finding.check }));
    }
  });

  it('watch', async () => {
    const watching = VERSIONS.map((version) => cluster.start(version, 'watch', '-o', 'json'));
    const acquiredLine = /"type":"acquired".*"name":"seen"/;
    await eventually('both to report a lock', async () => {
      await older.call('tryLock', 'seen');
      await older.call('release', 'seen');
      return watching.every(({ output }) => acquiredLine.test(output));
    });
    const [released, current] = watching.map(({ output }) => {
      const line = output.split('\n').find((text) => acquiredLine.test(text)) ?? '';
      return fieldsOf(JSON.parse(line), 'watch');
    });
    expect(current).toEqual(expect.arrayContaining(released ?? []));
    for (const { child } of watching) child.kill('SIGTERM');
    await Promise.all(watching.map(({ finished }) => finished));
  });
});

it('the commands `release`, `resize` and `resign` have the same results and JSON fields as in the released version', async () => {
  for (const command of [
    (version: Version) => `release --ask lock-${version}`,
    (version: Version) => `resize desks --permits ${version === 'released' ? '4' : '5'}`,
    (version: Version) => `resign election-${version} --timeout 10m`,
  ]) {
    // Run the two versions sequentially, because each version changes Leases that the other version reads.
    const released = await json('released', ...command('released').split(' '), '--yes');
    const current = await json('current', ...command('current').split(' '), '--yes');
    expect(Object.keys(current)).toEqual(expect.arrayContaining(fieldsOf(released, 'repair')));
    expect(current.result).toEqual(released.result);
  }
});

it('the operator exports all metrics and labels of the released operator', async () => {
  const [released, current] = [await metricsOf('released'), await metricsOf('current')];
  expect(released.length).toBeGreaterThan(20);
  expect(released.filter((metric) => !current.includes(metric))).toEqual([]);
});

/** Starts the operator of this version, and returns the type and the label names of each metric that it exports. */
async function metricsOf(version: Version): Promise<string[]> {
  const operator = cluster.start(version, 'operator', '--port', '0');
  const [, port = ''] = await operator.printed(/"port":(\d+)/);
  const text = await eventually('the operator to have seen all there is', async () => {
    await older.call('tryLock', 'seen');
    await older.call('release', 'seen');
    const answer = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    const isComplete = /^leasehold_sessions\{state="live"\} [1-9]/m.test(answer);
    const hasHoldMetric = answer.includes('leasehold_lock_hold_seconds_count{');
    return isComplete && hasHoldMetric ? answer : undefined;
  });
  await operator.end();
  const types = [...text.matchAll(/^# TYPE (leasehold_.*)$/gm)].map(([, type = '']) => type);
  const samples = [...text.matchAll(/^(leasehold_\w+)\{(.*)\} /gm)].flatMap(
    ([, name = '', labels = '']) =>
      [...labels.matchAll(/(\w+)="(?:\\.|[^"])*"/g)].map(([, label = '']) => `${name} by ${label}`),
  );
  return [...new Set([...types, ...samples])];
}

it('leasehold dev loads the state file of the released version', async () => {
  await cluster.serve('current');
  const one = await cluster.join('current', 'later');
  expect(await one.call('count', 'counter')).toBe(40);
  expect(await one.call('countDown', 'latch', 3)).toBe(0);
  expect(await one.call('runDaily', 'job-released')).toBe(false);
});
