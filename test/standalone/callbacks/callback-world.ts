import { expect, onTestFinished } from 'vitest';
import { TestCluster } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';
import { isLeaseholdError } from '../../../src/util/errors.ts';

export const REENTRANT = { reentrant: true };
export const DECLINED = new Error('declined');
export const BACKENDS = [
  ['in Leases', undefined],
  ['on a lock server', 'orders'],
] as const;

/** One process with the lock `x`, and a rival for it. */
export function start(server?: string) {
  const cluster = new TestCluster();
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  if (server) cluster.server(server);
  const process = cluster.process('a');
  const client = process.leasehold;
  const other = cluster.process('rival').leasehold;
  const readWrite = (server ? client.server(server) : client).readWriteLock('x');
  const holders = () => cluster.holders('x', server ? { server } : {});
  return {
    cluster,
    process,
    client,
    readWrite,
    lock: readWrite.write,
    rival: (server ? other.server(server) : other).lock('x'),
    holders,
    sleep: (ms: number) => pause(other.clock, ms),
    /** Awaits the program, and expects it to leave the lock free. */
    finish: async <T>(program: Promise<T>): Promise<T> => {
      const result = await cluster.settled(program);
      await cluster.advance('1s');
      expect(holders()).toEqual([]);
      return result;
    },
  };
}

/** Resolves with `resolved`, the code of a `LeaseholdError`, or any other error. */
export function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'resolved',
    (error: unknown) => (isLeaseholdError(error) ? error.code : error),
  );
}
