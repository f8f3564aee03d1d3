import { pause, type Clock } from '../../../src/util/clock.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';
import { readRequest } from '../../../src/sidecar/request.ts';
import { Sidecar } from '../../../src/sidecar/sidecar.ts';
import { LOCK, type Work } from './protected-work.ts';
import type { EntryPoint } from './virtual-environment.ts';

const ID = '6f1c0a9e4b7d42f3a85c19e07d3b6a21';
const MIN_RENEW_MS = 100;

interface HoldResponse {
  readonly fence: string;
  readonly waited: number;
  readonly heldFor: number;
}

/** Returns an entry point that takes the lock through the sidecar's HTTP API, as docs/guides/sidecar.md describes. */
export function throughSidecar(prefix: string): EntryPoint {
  return (leasehold, clock) => {
    const sidecar = new Sidecar(leasehold);
    const path = `${prefix}/locks/${LOCK}`;
    return Promise.resolve({
      run: (work) => runThrough(sidecar, clock, path, work),
      shutDown: () => sidecar.close().then(() => leasehold.close()),
    });
  };
}

async function runThrough(sidecar: Sidecar, clock: Clock, path: string, work: Work): Promise<void> {
  const lost = new AbortController();
  const ended = new AbortController();
  let validUntil = 0;
  let cancelExpiry = (): void => undefined;

  const send = async (method: string, url: string): Promise<unknown> => {
    const request = { arrivedAt: clock.now(), gone: new AbortController().signal };
    return (await sidecar.handle(readRequest(method, url, ''), request)).json;
  };
  const extend = async (method: string, url: string): Promise<bigint> => {
    const sentAt = clock.now();
    const { fence, waited, heldFor } = (await send(method, url)) as HoldResponse;
    validUntil = sentAt + (waited + heldFor) * 1_000;
    cancelExpiry();
    cancelExpiry = clock.schedule(validUntil - clock.now(), () => lost.abort());
    return BigInt(fence);
  };
  const renew = async (): Promise<void> => {
    for (;;) {
      await pause(clock, Math.max(MIN_RENEW_MS, (validUntil - clock.now()) / 3), ended.signal);
      if (ended.signal.aborted || lost.signal.aborted) return;
      await extend('PUT', `${path}/${ID}`);
    }
  };

  const fence = await extend('POST', `${path}?id=${ID}&wait=10m`);
  renew().catch(() => lost.abort());
  await work({
    fence,
    signal: lost.signal,
    get validFor() {
      return Math.max(0, validUntil - clock.now());
    },
  });
  ended.abort();
  cancelExpiry();
  await send('DELETE', `${path}/${ID}`);
  if (lost.signal.aborted) throw new LeaseholdError('LOST', 'the lock was lost');
}
