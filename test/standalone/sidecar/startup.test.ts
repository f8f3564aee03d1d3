import { expect, test, vi } from 'vitest';
import type { ConnectOptions } from '../../../src/client/options.ts';
import { connectSidecar } from '../../../src/sidecar/startup.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';

const newClient = () => ({ close: vi.fn(() => Promise.resolve()) });

/** Resolves once the permission check is pending. The test then ends it, or lets it time out. */
async function startInPod() {
  const unchecked = newClient();
  const check = Promise.withResolvers<typeof unchecked>();
  const checking = Promise.withResolvers<(() => void) | undefined>();
  const time = new VirtualTime();
  const clock = new VirtualHost(time);
  const log = vi.fn();
  const connect = ({ checkPermissions = true }: ConnectOptions, onFirstResponse?: () => void) => {
    if (!checkPermissions) return Promise.resolve(unchecked);
    checking.resolve(onFirstResponse);
    return check.promise;
  };
  const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1' };
  const client = connectSidecar(connect, { env, log, clock });
  return { client, unchecked, check, log, time, clock, respond: await checking.promise };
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

test('a sidecar starts after 2 s without a response, and closes only the late client', async () => {
  const { client, unchecked, check, time } = await startInPod();
  const startedAt = time.now;
  expect(await time.settled(client)).toBe(unchecked);
  expect(time.now - startedAt).toBe(2_000);
  const late = newClient();
  check.resolve(late);
  await check.promise;
  expect(late.close).toHaveBeenCalled();
  expect(unchecked.close).not.toHaveBeenCalled();
});

test('a sidecar waits for a slow denial from an API server that has responded', async () => {
  const { client, check, time, respond } = await startInPod();
  await time.advance(1_900);
  respond?.();
  await time.advance(60_000);
  check.reject(new LeaseholdError('FORBIDDEN', 'bind a Role'));
  await expect(client).rejects.toThrow('bind a Role');
});

test('a sidecar that is stalled does not take that for an outage', async () => {
  const { client, check, time, clock } = await startInPod();
  clock.stall(10_000);
  await time.advance(11_000);
  check.reject(new LeaseholdError('FORBIDDEN', 'bind a Role'));
  await expect(client).rejects.toThrow('bind a Role');
});

test('a sidecar that has started in an outage logs a late denial', async () => {
  const { client, unchecked, check, log, time } = await startInPod();
  await time.settled(client);
  check.reject(new LeaseholdError('FORBIDDEN', 'bind a Role'));
  await time.advance(1);
  expect(log).toHaveBeenLastCalledWith('warning: bind a Role');
  expect(unchecked.close).not.toHaveBeenCalled();
});
