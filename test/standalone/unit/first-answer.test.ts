import { describe, expect, it } from 'vitest';
import { untilReached } from '../../../src/client/first-answer.ts';
import { connect, type LeaseholdEvent } from '../../../src/index.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import { Host } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { refused } from '../sim/world/answers.ts';
import { filesForTest } from './local-server.ts';

type Failed = Exclude<Outcome<unknown>, { kind: 'done' }>;

const unanswered = (code: string): Failed => ({
  kind: 'unknown',
  sent: false,
  retryAfter: undefined,
  error: Object.assign(new Error(code), { code }),
});
const answered = (status: number): Failed => ({
  kind: 'unknown',
  sent: true,
  retryAfter: undefined,
  status,
  error: new Error(`HTTP ${String(status)}`),
});

/** For how long it is tried again, to the second, and what is told of it. */
async function persistence(outcome: Failed, limit?: number) {
  const time = new VirtualTime();
  const events: LeaseholdEvent[] = [];
  const parts = { clock: new Host(time), observe: (event: LeaseholdEvent) => events.push(event) };
  const mayTryAgain = untilReached(parts, limit);
  const from = time.now;
  while ((await time.settled(mayTryAgain(outcome))) && time.now - from < 3_600_000);
  return { seconds: Math.round((time.now - from) / 1_000), told: events.map(({ type }) => type) };
}

describe('the first request of a client is sent again', () => {
  it.each([
    ['nobody listens yet', unanswered('ECONNREFUSED'), 30],
    ['a name is not answered yet', unanswered('EAI_AGAIN'), 30],
    [
      'a machine that has just started does not know the time',
      unanswered('CERT_NOT_YET_VALID'),
      30,
    ],
    ['a proxy has no server yet', answered(503), 30],
    ['the server is busy', refused(429, '', 'no'), 30],
    ['a token is not known yet', refused(401, '', 'no'), 5],
  ])('while %s', async (_, outcome, seconds) => {
    expect(await persistence(outcome, 30_000)).toEqual({ seconds, told: ['api-trouble'] });
  });

  it.each([
    ['the host is unknown', unanswered('ENOTFOUND')],
    ['its certificate is not accepted', unanswered('SELF_SIGNED_CERT_IN_CHAIN')],
    ['its certificate is for another name', unanswered('ERR_TLS_CERT_ALTNAME_INVALID')],
    ['its authority is unknown', unanswered('UNABLE_TO_VERIFY_LEAF_SIGNATURE')],
    ['it does not speak TLS', unanswered('EPROTO')],
    ['something else answers', answered(404)],
    ['it is not permitted', refused(403, '', 'no')],
  ])('not when %s', async (_, outcome) => {
    expect(await persistence(outcome, 30_000)).toEqual({ seconds: 0, told: [] });
  });

  it('for ever without a limit, and not at all with none left', async () => {
    expect((await persistence(unanswered('ECONNREFUSED'))).seconds).toBeGreaterThanOrEqual(3_600);
    expect((await persistence(unanswered('ECONNREFUSED'), 0)).seconds).toBe(0);
  });
});

it('a client connects when its API server comes later', async () => {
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
