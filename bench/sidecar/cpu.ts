import { randomUUID } from 'node:crypto';
import { build } from '../support/build.ts';
import { memoryOf, processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { MAX_MIB, Sidecar } from './sidecar.ts';

const CALLERS = 32;
const PERMITS = 4;
const CYCLES_PER_ROUND = 400;
const ROUNDS = 25;
/** These rounds are not counted, because the JIT still compiles. */
const WARM_UP_ROUNDS = 15;

/**
 * Measures the sidecar's CPU time to grant and release a permit of a busy semaphore. Most permits pass between its own
 * callers, without a request to the API server. The baseline is a plain HTTP server that gets the same requests.
 */
export async function measure(): Promise<Figure[]> {
  build();
  await using testbed = await Testbed.open();
  await using plain = await Sidecar.plain(testbed);
  await using sidecar = await Sidecar.start(testbed);
  await alternate([plain, sidecar], WARM_UP_ROUNDS);
  const [plainBefore, ownBefore] = [processorTimeOf(plain.pid), processorTimeOf(sidecar.pid)];
  await alternate([plain, sidecar], ROUNDS);
  const microseconds = ({ pid }: Sidecar, before: number): number =>
    ((processorTimeOf(pid) - before) * 1_000) / (ROUNDS * CYCLES_PER_ROUND);
  const [baseline, own] = [microseconds(plain, plainBefore), microseconds(sidecar, ownBefore)];
  return [
    {
      name: 'permit/plain',
      value: own / baseline,
      meaning: `CPU time to acquire and release a permit: the sidecar ${own.toFixed(0)} µs, a plain HTTP server ${baseline.toFixed(0)} µs`,
    },
    {
      name: 'peakMiB',
      value: memoryOf(sidecar.pid, 'VmHWM'),
      atMost: MAX_MIB,
      meaning: `peak resident memory of the sidecar; the plain server has ${memoryOf(plain.pid, 'VmHWM').toFixed(0)}`,
    },
  ];
}

/** The servers take turns in short rounds, so that both run under the same load. */
async function alternate(servers: readonly Sidecar[], rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    for (const server of servers) await runRound(server);
  }
}

async function runRound(server: Sidecar): Promise<void> {
  let left = CYCLES_PER_ROUND;
  const caller = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const id = randomUUID();
      await server.send('POST', `/locks/busy?id=${id}&wait=1m&permits=${PERMITS}`);
      await server.send('DELETE', `/locks/busy/${id}`);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
}
