/**
 * A program that starts embedded API servers sequentially. measure.ts strips the TypeScript types from this program
 * before running it.
 */
import { once } from 'node:events';
import { get } from 'node:https';
import type { IncomingMessage } from 'node:http';
import type * as testing from '../../src/testing/index.ts';

const loading = performance.now();
const { ApiServer } = (await import(process.env.LEASEHOLD_BUILD ?? '')) as typeof testing;
const importMs = performance.now() - loading;

/** Starts an API server, and returns the milliseconds until a client has received its first response. */
async function start(): Promise<number> {
  const from = performance.now();
  await using server = await ApiServer.start();
  const [response] = (await once(
    get(`${server.url}/readyz`, { ca: server.ca, agent: false }),
    'response',
  )) as [IncomingMessage];
  const milliseconds = performance.now() - from;
  response.resume();
  await once(response, 'end');
  return milliseconds;
}

const startsMs: number[] = [];
for (let count = 0; count < Number(process.env.STARTS); count += 1) startsMs.push(await start());
process.stdout.write(JSON.stringify({ importMs, startsMs }));
