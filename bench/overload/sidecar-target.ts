import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from './pool.ts';
import type { EndHold, Target } from './target.ts';

// These are the values of the Python package.
const maxIdleConnections = 16;
const responseTimeoutMs = 5_000;
const withdrawTimeoutMs = 1_000;
const retryDelayMs = 200;

const probeTimeoutMs = 3_000;

/** Calls a sidecar as the packages do. */
export function sidecarTarget(url: string): Target {
  const shared = new Pool(url, maxIdleConnections);
  const unpooled = new Pool(url, 0);
  return {
    call: (name, waitMs) => call(shared, name, waitMs),
    holders: {
      reservedLock: (name) => hold(shared, new Pool(url, 1), `/locks/${name}`),
      reservedTerm: (name) => hold(shared, new Pool(url, 1), `/elections/${name}`),
      // bash and curl open a connection for each renewal. So does a pool whose connections the rush has taken.
      newConnection: (name) => hold(shared, unpooled, `/locks/${name}`),
    },
    probe: async () => (await unpooled.send('GET /healthz', probeTimeoutMs)).status === 200,
  };
}

/** Retries without a response and after a 503, and sends a DELETE after a failure too. */
async function call(pool: Pool, name: string, waitMs: number): Promise<boolean> {
  const id = randomUUID();
  const deadline = performance.now() + waitMs;
  let status: number;
  for (let tries = 1; ; tries += 1) {
    const left = Math.max(0, Math.round(deadline - performance.now()));
    const request = `POST /locks/${name}?id=${id}&wait=${left}ms`;
    ({ status } = await pool.send(request, left + responseTimeoutMs));
    if ((status !== 0 && status !== 503) || (tries > 1 && performance.now() >= deadline)) break;
    if (tries > 1) await sleep(retryDelayMs);
  }
  const release = `DELETE /locks/${name}/${id}`;
  if (status === 200) return (await pool.send(release, responseTimeoutMs)).status === 200;
  await pool.send(release, withdrawTimeoutMs);
  return false;
}

/** Acquires through one pool, and renews through another, after a third of the validity. */
async function hold(acquiring: Pool, renewing: Pool, path: string): Promise<EndHold> {
  const id = randomUUID();
  let validUntil = 0;
  const left = (): number => validUntil - performance.now();
  const request = async (pool: Pool, line: string, timeoutMs: number): Promise<boolean> => {
    const sentAt = performance.now();
    const { status, body } = await pool.send(line, timeoutMs);
    if (status !== 200) return false;
    const { waited, heldFor } = JSON.parse(body) as { waited: number; heldFor: number };
    validUntil = sentAt + (waited + heldFor) * 1_000;
    return true;
  };
  await renewing.send('GET /healthz', 60_000);
  if (!(await request(acquiring, `POST ${path}?id=${id}&wait=1m`, 65_000)))
    throw new Error(`${path} was not granted`);
  const ending = new AbortController();
  const renew = async (): Promise<void> => {
    for (let isRenewed = true; ;) {
      await sleep(isRenewed ? left() / 3 : retryDelayMs, undefined, { signal: ending.signal });
      if (left() <= 0) return;
      isRenewed = await request(renewing, `PUT ${path}/${id}`, left() / 2);
    }
  };
  renew().catch(() => undefined);
  return async () => {
    const hasLasted = left() > 0;
    ending.abort();
    await renewing.send(`DELETE ${path}/${id}`, responseTimeoutMs);
    return hasLasted;
  };
}
