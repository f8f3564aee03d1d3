import { expect, it } from 'vitest';
import { noResponse, type Outcome } from '../../../src/kube/outcome.ts';
import { ServerHealth } from '../../../src/kube/transport/server-health.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { DONE, refused } from '../support/manual-requests.ts';

const TIMEOUT = noResponse(new Error('timeout'));
const DENIAL = {
  ...refused(403),
  reason: 'Forbidden',
  message: 'User "worker" cannot get resource "leases" in API group "coordination.k8s.io"',
};

/** One request is open, and the gap between connections has just begun. */
async function silentServer() {
  const time = new VirtualTime();
  const changes: string[] = [];
  const health = new ServerHealth({
    clock: new VirtualHost(time),
    random: () => 1,
    observe: (event) => {
      if (event.type === 'api-health') changes.push(`${event.previous} > ${event.state}`);
    },
  });
  const respond = (outcome: Outcome<unknown>, latencyMs: number) => {
    health.onSent();
    health.onEnded(outcome, latencyMs);
    if (outcome.kind !== 'unknown') health.closeCircuit();
  };
  respond(DONE, 20);
  health.onSent();
  health.onDial();
  health.onProbeFailed(TIMEOUT);
  await time.advance(6_000);
  health.onDial();
  return { time, health, changes, respond };
}

it('reports each change of its state once', async () => {
  const { health, changes, respond } = await silentServer();
  respond(DONE, 6_000);
  respond(DONE, 3_000);
  health.onProbeFailed(TIMEOUT);
  respond(DONE, 30);
  expect(changes).toEqual([
    'healthy > unavailable',
    'unavailable > silent',
    'silent > congested',
    'congested > silent',
    'silent > healthy',
  ]);
  expect(health.lowestLatencyMs).toBe(20);
});

it.each([
  ['a 404', 'healthy', refused(404)],
  ['a refused connection', 'unavailable', noResponse(new Error('ECONNREFUSED'), false)],
  ['a 429', 'silent', refused(429)],
  ['a denial by RBAC', 'silent', DENIAL],
])('after %s that comes at once, a silent server is %s', async (_, state, outcome) => {
  const { health, respond } = await silentServer();
  respond(outcome, 20);
  expect(health.state).toBe(state);
});

it('ends the backoff after a minute without a new connection', async () => {
  const { time, health, respond } = await silentServer();
  await time.advance(59_000);
  respond(DONE, 2_000);
  expect(health.state).toBe('congested');
  await time.advance(1_000);
  expect(health.state).toBe('healthy');
});

it('delays a caller with a limit only after a late response, and by no more than its latency', async () => {
  const { time, health, respond } = await silentServer();
  respond({ ...TIMEOUT, status: 503 }, 2_000);
  expect(health.mayConnect(false)).toBe(true);
  respond(DONE, 2_000);
  expect(health.mayConnect(false)).toBe(false);
  await time.advance(2_000);
  expect(health.mayConnect(false)).toBe(true);
  expect(health.mayConnect(true)).toBe(false);
});
