import { describe, expect, it, onTestFinished } from 'vitest';
import { untilAborted, type Election, type Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

/** A leader whose callback has started its work and returned, and a second candidate. */
async function returned() {
  const cluster = new TestCluster();
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  const first = cluster.process('first');
  const election = first.leasehold.election('x');
  const error = await cluster.settled(
    election.run(() => undefined).catch((cause: unknown) => cause),
  );
  const second = cluster.process('second').leasehold.election('x');
  void second.run(({ signal }) => untilAborted(signal));
  const exits = () => first.events.filter(({ type }) => type === 'exiting');
  return { cluster, first, election, second, error, exits };
}

describe('a callback that returns while leading', () => {
  it('makes run() reject with the remedy, and keeps the term', async () => {
    const { cluster, election, second, error } = await returned();
    expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(String(error)).toContain('await untilAborted(signal)');
    await cluster.advance('5m');
    expect([election.leadership?.valid, second.leadership]).toEqual([true, undefined]);
  });

  it.each<[string, (election: Election, client: Leasehold) => Promise<void>]>([
    ['resign()', (election) => election.resign()],
    ['the close() of the election', (election) => election.close()],
    ['the close() of the client', (_, client) => client.close()],
  ])('gives up the term at %s', async (_, end) => {
    const { cluster, first, election, second, exits } = await returned();
    await cluster.settled(end(election, first.leasehold));
    await cluster.advance('1s');
    expect(second.leadership?.valid).toBe(true);
    await cluster.advance('5m');
    expect(exits()).toEqual([]);
  });

  it('gives up the term when the process campaigns again', async () => {
    const { cluster, election, second, exits } = await returned();
    void election.run(({ signal }) => untilAborted(signal));
    await cluster.advance('1s');
    expect(second.leadership?.valid).toBe(true);
    await cluster.settled(second.close());
    await cluster.advance('5s');
    expect([election.leadership?.valid, exits()]).toEqual([true, []]);
  });

  it('keeps the term if a candidate asks for it', async () => {
    await using cluster = new TestCluster();
    const low = cluster.process('low').leasehold.election('x', { priority: 1 });
    await cluster.settled(low.run(() => undefined).catch(() => undefined));
    const high = cluster
      .process('high')
      .leasehold.election('x', { priority: 2, preemptAfter: '1s' });
    void high.run(({ signal }) => untilAborted(signal));
    await cluster.advance('2m');
    expect([low.leadership?.signal.aborted, high.leadership]).toEqual([true, undefined]);
  });

  it('keeps the term after a signal that the application handles', async () => {
    const { cluster, first, second } = await returned();
    void first.leasehold.shutdown.close('handled-signal');
    await cluster.advance('1m');
    expect(second.leadership).toBeUndefined();
  });

  it('exits after a loss, before the next leader starts', async () => {
    const { cluster, first, second, exits } = await returned();
    first.disconnect();
    for (let step = 0; step < 600 && !second.leadership; step += 1) await cluster.advance(100);
    expect(second.leadership?.valid).toBe(true);
    expect(exits()).toMatchObject([{ kind: 'election', name: 'x' }]);
  });

  it('does not exit if the application resigns after the loss', async () => {
    const { cluster, first, election, exits } = await returned();
    election.leadership?.signal.addEventListener('abort', () => void election.resign());
    first.disconnect();
    await cluster.advance('1m');
    expect(exits()).toEqual([]);
  });
});

it('a callback that aborts the signal of run() and returns ends the candidacy', async () => {
  await using cluster = new TestCluster();
  const election = cluster.process('a').leasehold.election('x');
  const done = new AbortController();
  await cluster.settled(election.run(() => done.abort(), { signal: done.signal }));
  expect((await cluster.settled(election.status())).held).toBe(false);
});
