import { expect, test, vi } from 'vitest';
import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import { monotonic } from '../../../cluster/chaos/history.ts';
import { probeApiServers } from '../../../cluster/chaos/api-probe.ts';

const LATE_MS = 300;
const TIMEOUT_MS = 60_000;

/** A fake API server whose writes are handled by the callback. */
function server(respond: () => Promise<{ status: number }>): ClusterAccess {
  const expect = (): Promise<object> => Promise.resolve({});
  return { expect, request: respond, createNamespace: () => Promise.resolve('any') } as never;
}

test('the API probe records a stall while an API server responds slowly or with errors', async () => {
  const from = monotonic();
  const isLate = (): boolean => monotonic() >= from + LATE_MS;
  const slow = server(async () => {
    await vi.waitFor(() => expect(isLate()).toBe(true), TIMEOUT_MS);
    return { status: 200 };
  });
  const refusing = server(() => Promise.resolve({ status: isLate() ? 200 : 503 }));
  const ending = new AbortController();
  const stalls: number[] = [];
  const add = (at: number, until: number): void => void stalls.push(until - at);
  await probeApiServers([slow, refusing], { add, stopped: ending.signal });
  await vi.waitFor(() => expect(stalls.length).toBeGreaterThanOrEqual(2), TIMEOUT_MS);
  ending.abort();
  expect(Math.min(...stalls)).toBeGreaterThanOrEqual(250);
});
