import { setTimeout as pause } from 'node:timers/promises';
import { connect, isLeaseholdError, type Held, type Leadership } from '../src/index.ts';
import { SeededRandom } from '../harness/util/seeded-random.ts';
import { CONNECT_TIMEOUT, initChild } from './child.ts';
import type { OperationResult, Operation, Order, ToWorker } from './messages.ts';
import { ORDERS } from './orders.ts';

/**
 * A worker process of the demo. The worker repeatedly acquires the lock `account`, and campaigns in the election
 * `leader`. It also locks simulated orders through the lock servers. As in a real Pod, the worker's identity comes from
 * its service account token.
 */

const REPORT_EVERY_MS = 1_000;

/** The resource rejected the fencing token, because this worker has lost the lock without noticing. */
class StaleFenceError extends Error {}

class Resource {
  readonly #waiting = new Map<number, (result: OperationResult) => void>();
  #operations = 0;

  constructor() {
    process.on('message', (message: ToWorker) => {
      if (message.type !== 'answer') return;
      this.#waiting.get(message.id)?.(message);
      this.#waiting.delete(message.id);
    });
  }

  async request(
    claim: Pick<Held | Leadership, 'fence' | 'valid'>,
    what: Pick<Operation, 'resource' | 'kind'> & { value?: number },
  ): Promise<number> {
    this.#operations += 1;
    const id = this.#operations;
    const { accepted, value } = await new Promise<OperationResult>((done) => {
      this.#waiting.set(id, done);
      const { fence, valid } = claim;
      process.send?.({ type: 'operation', value: 0, ...what, id, fence, valid });
    });
    if (!accepted) throw new StaleFenceError();
    return value;
  }

  /**
   * Increments the value with a read and a write. The process may be paused between the two requests for any length of
   * time. Checking the lock here would not help, because the pause may come after the check. Only the fencing token
   * protects the write.
   */
  async increment(claim: Held | Leadership, resource: Operation['resource']): Promise<void> {
    const value = await this.request(claim, { resource, kind: 'read' });
    await this.request(claim, { resource, kind: 'write', value: value + 1 });
  }
}

const { settings, finishing } = initChild();
const { kubeconfig, seed, ttlSeconds } = settings;
const ending = { signal: finishing };
const random = new SeededRandom(seed);
const resource = new Resource();

const ttl = ttlSeconds * 1_000;
const leasehold = await connect({ kubeconfig, ttl, connectTimeout: CONNECT_TIMEOUT });
const lock = leasehold.lock('account');
const election = leasehold.election('leader', {
  leaseDuration: ttl,
  renewDeadline: (ttl * 2) / 3,
  retryPeriod: ttl / 6,
});

/** Calls `turn` repeatedly until the demo ends. */
async function repeat(turn: () => Promise<void>): Promise<void> {
  while (!finishing.aborted) await turn().catch(ignoreLoss);
}

async function deposit(): Promise<void> {
  const work = async (held: Held): Promise<void> => {
    await resource.request(held, { resource: 'account', kind: 'open' });
    const signal = AbortSignal.any([held.signal, finishing]);
    await pause(random.between(250, 750), undefined, { signal });
    await resource.increment(held, 'account');
  };
  await lock.run(work, ending).catch(ignoreLoss);
  process.send?.({ type: 'rest' });
  await pause(random.between(100, 500), undefined, ending);
}

async function lead(term: Leadership): Promise<void> {
  await resource.request(term, { resource: 'leader', kind: 'open' });
  while (!term.signal.aborted) {
    await resource.increment(term, 'leader');
    await pause(REPORT_EVERY_MS, undefined, { signal: term.signal });
  }
}

/** Locks and ships one order. All workers compete for every order. */
async function ship(order: Order): Promise<void> {
  const work = async (held: Held): Promise<void> => {
    await resource.request(held, { resource: order, kind: 'open' });
    await pause(random.between(50, 150), undefined, { signal: held.signal });
    await resource.request(held, { resource: order, kind: 'write' });
  };
  try {
    await leasehold.server('orders').lock(order).run(work, ending);
  } catch (error) {
    if (isLeaseholdError(error, 'LOST')) process.send?.({ type: 'order-lost' });
    throw error;
  }
}

/** Rethrows the error unless it is expected: the lock was lost, or the demo is shutting down. */
function ignoreLoss(error: unknown): void {
  if (error instanceof StaleFenceError) return;
  if (error instanceof Error && error.name === 'AbortError') return;
  if (isLeaseholdError(error) && ['LOST', 'ABORTED', 'CLOSED'].includes(error.code)) return;
  throw error;
}

await Promise.all([
  repeat(deposit),
  repeat(() => election.run(lead, ending)),
  ...ORDERS.map((order) => repeat(() => ship(order))),
]);
await leasehold.close();
process.exit();
