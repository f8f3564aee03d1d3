import { describe, expect, it } from 'vitest';
import { connectRetryPolicy } from '../../../src/client/connect-retry.ts';
import { connect, type LeaseholdEvent } from '../../../src/index.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { refused } from '../sim/world/responses.ts';
import { filesForTest } from '../support/local-server.ts';

type Failed = Exclude<Outcome<unknown>, { kind: 'done' }>;

const networkError = (code: string): Failed => ({
  kind: 'unknown',
  sent: false,
  retryAfter: undefined,
  error: Object.assign(new Error(code), { code }),
});
const httpError = (status: number): Failed => ({
  kind: 'unknown',
  sent: true,
  retryAfter: undefined,
  status,
  error: new Error(`HTTP ${status}`),
});

/**
 * Simulates a request that keeps failing. Returns the number of seconds for which the client retries, and the emitted
 * events.
 */
async function measureRetries(outcome: Failed, limit?: number) {
  const time = new VirtualTime();
  const events: LeaseholdEvent[] = [];
  const deps = {
    clock: new VirtualHost(time),
    observe: (event: LeaseholdEvent) => events.push(event),
  };
  const shouldRetry = connectRetryPolicy(deps, limit);
  const from = time.now;
  while ((await time.settled(shouldRetry(outcome))) && time.now - from < 3_600_000);
  return { seconds: Math.round((time.now - from) / 1_000), told: events.map(({ type }) => type) };
}

describe('the first request of a client', () => {
  it.each([
    ['the connection is refused', networkError('ECONNREFUSED'), 30],
    ['DNS fails temporarily', networkError('EAI_AGAIN'), 30],
    ['the certificate is not yet valid', networkError('CERT_NOT_YET_VALID'), 30],
    ['a proxy has no backend yet', httpError(503), 30],
    ['the server is busy', refused(429, '', 'no'), 30],
    ['the token is rejected, for up to 5 s', refused(401, '', 'no'), 5],
  ])('is retried while %s', async (_, outcome, seconds) => {
    expect(await measureRetries(outcome, 30_000)).toEqual({ seconds, told: ['api-trouble'] });
  });

  it.each([
    ['the host is unknown', networkError('ENOTFOUND')],
    ['the certificate is self-signed', networkError('SELF_SIGNED_CERT_IN_CHAIN')],
    ['the certificate is for another name', networkError('ERR_TLS_CERT_ALTNAME_INVALID')],
    ['the CA is unknown', networkError('UNABLE_TO_VERIFY_LEAF_SIGNATURE')],
    ['the server does not use TLS', networkError('EPROTO')],
    ['another service responds', httpError(404)],
    ['it is forbidden', refused(403, '', 'no')],
  ])('is not retried if %s', async (_, outcome) => {
    expect(await measureRetries(outcome, 30_000)).toEqual({ seconds: 0, told: [] });
  });

  it('is retried forever if there is no timeout, and is never retried if the timeout is 0', async () => {
    expect((await measureRetries(networkError('ECONNREFUSED'))).seconds).toBeGreaterThanOrEqual(
      3_600,
    );
    expect((await measureRetries(networkError('ECONNREFUSED'), 0)).seconds).toBe(0);
  });
});

it('connect succeeds if the API server starts within connectTimeout', async () => {
  const first = await ApiServer.start();
  const kubeconfig = filesForTest().write('kubeconfig', first.kubeconfig());
  const { port } = first;
  const state = first.state();
  await first.stop();
  await expect(connect({ kubeconfig })).rejects.toMatchObject({
    code: 'API_UNREACHABLE',
  });
  const missed = Promise.withResolvers<LeaseholdEvent>();
  const connecting = connect({ kubeconfig, connectTimeout: '30s', onEvent: missed.resolve });
  expect(await missed.promise).toMatchObject({
    type: 'api-trouble',
    error: expect.stringMatching(/ECONNREFUSED.*; trying again$/) as string,
  });
  await using server = await ApiServer.start({ port, state });
  const leasehold = await connecting;
  await leasehold.lock('a').run(() => undefined);
  await leasehold.close();
  expect(server.port).toBe(port);
});
