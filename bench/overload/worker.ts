/** Calls for free locks: on the sidecar or the lock server that its environment names, and otherwise on Leases. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../../harness/process/worker.ts';
import { connect } from '../../src/index.ts';
import { crowd } from '../lock-server/pairs.ts';

/** Calls per second. */
export interface Rates {
  readonly offered: number;
  readonly succeeded: number;
}

interface Load {
  readonly perSecond: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

const timeout = '2s';
/** A caller that is behind its schedule must still read responses. It then offers less than it should. */
const maxCallsPerTurn = 1_000;

const { LEASEHOLD_BENCH_SERVER: server, LEASEHOLD_BENCH_SIDECAR: sidecar } = process.env;
const leasehold = await connect({ onEvent: () => undefined });
const locks = server === undefined ? leasehold : leasehold.server(server);
const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity });
let calls = 0;

async function send(method: string, url: string): Promise<void> {
  const outgoing = request(url, { method, agent }).end();
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  await once(response.resume(), 'end');
  if (response.statusCode !== 200)
    throw new Error(`${method} ${url}: ${String(response.statusCode)}`);
}

async function call(wait: typeof timeout | '1m'): Promise<void> {
  const name = `order-${String(process.pid)}-${String(calls++)}`;
  if (sidecar === undefined) {
    await locks.lock(name).run(() => undefined, { timeout: wait });
    return;
  }
  const id = randomUUID();
  await send('POST', `${sidecar}/locks/${name}?id=${id}&wait=${wait}`);
  await send('DELETE', `${sidecar}/locks/${name}/${id}`);
}

/** Starts calls on schedule, however many are pending. Resolves when all of them have ended. */
async function offer({ perSecond, warmUpMs, measureMs }: Load): Promise<Rates> {
  let pending = 0;
  let succeeded = 0;
  const onFailure = (): void => {
    pending -= 1;
  };
  const onSuccess = (): void => {
    pending -= 1;
    succeeded += 1;
  };
  const runFor = async (durationMs: number): Promise<Rates> => {
    const start = performance.now();
    const seconds = (): number => (performance.now() - start) / 1_000;
    let offered = 0;
    succeeded = 0;
    while (seconds() * 1_000 < durationMs) {
      const due = Math.min(seconds() * perSecond, offered + maxCallsPerTurn);
      for (; offered < due; offered += 1) {
        pending += 1;
        call(timeout).then(onSuccess, onFailure);
      }
      await sleep(1);
    }
    return { offered: offered / seconds(), succeeded: succeeded / seconds() };
  };
  await runFor(warmUpMs);
  const rates = await runFor(measureMs);
  while (pending > 0) await sleep(50);
  return rates;
}

serve({
  capacity: (durationMs: number) => crowd(() => call('1m'), durationMs),
  offer,
  stop: () => leasehold.close(),
});
