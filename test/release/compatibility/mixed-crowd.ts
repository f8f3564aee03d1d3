import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import * as current from '../../../src/index.ts';

/** Connects clients, of which every other one runs the released library. */
export async function mixedCrowd(
  released: typeof current,
  size: number,
  optionsOf: (identity: string) => current.ConnectOptions | Promise<current.ConnectOptions>,
): Promise<current.Leasehold[]> {
  const clients = [];
  for (let index = 0; index < size / 2; index += 1) {
    for (const [version, { connect }] of Object.entries({ released, current })) {
      const identity = `${version}-${index}`;
      const client = await connect({ ...(await optionsOf(identity)), identity, ttl: LONG_TTL });
      onTestFinished(() => client.close());
      clients.push(client);
    }
  }
  return clients;
}

/** Lets all clients call at once, and returns their tokens. Fails if holds overlap, or if the tokens do not grow. */
export async function takeTurns(
  clients: readonly current.Leasehold[],
  lock: string,
): Promise<readonly bigint[]> {
  let fences: readonly bigint[] = [];
  await Promise.all(
    clients.map(async (client) => {
      await client.lock(lock).run(async ({ fence }) => {
        const before = fences;
        await setImmediate();
        fences = [...before, fence];
      });
      await client.close();
    }),
  );
  expect(new Set(fences).size).toBe(clients.length);
  expect(fences).toEqual(fences.toSorted((a, b) => (a < b ? -1 : 1)));
  return fences;
}
