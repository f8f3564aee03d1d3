import { expect, test, vi } from 'vitest';
import type { ConnectOptions } from '../../../src/client/options.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { connectSidecar } from '../../../src/sidecar/startup.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';

const newClient = () => ({ close: vi.fn(() => Promise.resolve()) });

/** Resolves once the permission check is pending. The test then ends it, or lets it time out. */
async function startInPod() {
  const unchecked = newClient();
  const check = Promise.withResolvers<typeof unchecked>();
  const timer = Promise.withResolvers<() => void>();
  const schedule = (_: number, callback: () => void) => {
    timer.resolve(callback);
    return () => undefined;
  };
  const log = vi.fn();
  const connect = ({ checkPermissions = true }: ConnectOptions) =>
    checkPermissions ? check.promise : Promise.resolve(unchecked);
  const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1' };
  const client = connectSidecar(connect, { env, log, clock: { ...systemClock(), schedule } });
  return { client, unchecked, check, log, timeOut: await timer.promise };
}

test('a sidecar uses the client whose permission check has passed', async () => {
  const { client, unchecked, check } = await startInPod();
  const checked = newClient();
  check.resolve(checked);
  expect(await client).toBe(checked);
  expect(unchecked.close).toHaveBeenCalled();
});

test('a sidecar does not start without its role', async () => {
  const { client, check } = await startInPod();
  check.reject(new LeaseholdError('FORBIDDEN', 'bind a Role'));
  await expect(client).rejects.toThrow('bind a Role');
});

test.each(['API_UNREACHABLE', 'API_ERROR', 'UNAUTHORIZED'] as const)(
  'a sidecar starts despite %s, and logs the cause',
  async (code) => {
    const { client, unchecked, check, log } = await startInPod();
    check.reject(new LeaseholdError(code, 'the cause'));
    expect(await client).toBe(unchecked);
    expect(log).toHaveBeenCalledWith(expect.stringContaining('the cause'));
  },
);

test('a sidecar starts while its permission check hangs, and closes only the late client', async () => {
  const { client, unchecked, check, timeOut } = await startInPod();
  timeOut();
  expect(await client).toBe(unchecked);
  const late = newClient();
  check.resolve(late);
  await check.promise;
  expect(late.close).toHaveBeenCalled();
  expect(unchecked.close).not.toHaveBeenCalled();
});
