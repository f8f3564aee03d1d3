import { expect, it, onTestFinished } from 'vitest';
import type { LeaseApi } from '../../../src/kube/lease/lease-api.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { KeepAlive, type KeepAliveOwner } from '../../../src/session/keep-alive.ts';
import { sessionTimes } from '../../../src/session/session.ts';
import { World } from '../support/world/world.ts';

function heldBy(holderIdentity: string, resourceVersion: string): Lease {
  return {
    metadata: { name: 'a', namespace: 'default', uid: 'uid', resourceVersion },
    spec: { holderIdentity },
  };
}

/** Starts to keep a Lease with a TTL of 15 s alive. The first `failures` renewals throw. */
function start(failures = 0) {
  const { world, time } = new World();
  const clock = world.process('a').host;
  let calls = 0;
  const replace: LeaseApi['replace'] = (body) => {
    calls += 1;
    if (calls <= failures) throw new Error('unexpected');
    return Promise.resolve({ kind: 'done', body, serverTime: undefined });
  };
  const owner: KeepAliveOwner = {
    kind: 'term',
    isMine: ({ spec }) => spec?.holderIdentity === 'me',
    renewal: (lease) => lease,
    onWarning: () => undefined,
    onLost: () => undefined,
  };
  const deps = {
    clock,
    random: () => 0.5,
    api: { replace, backlogMs: () => 0 } as LeaseApi,
    times: sessionTimes(15),
    owner,
  };
  const keepAlive = new KeepAlive(deps, heldBy('me', '10'), clock.now());
  keepAlive.start();
  return { time, keepAlive };
}

it('a watch ends a term only by a later state with another holder', () => {
  const { keepAlive } = start();
  keepAlive.onWatched(heldBy('predecessor', '9'));
  keepAlive.onWatched(heldBy('me', '11'));
  expect(keepAlive.valid).toBe(true);
  keepAlive.onWatched(heldBy('', '12'));
  expect(keepAlive.valid).toBe(false);
});

it.each([
  ['renewals continue after one has thrown', 1, true],
  ['validity ends before the TTL if every renewal throws', Infinity, false],
])('in a process that survives unhandled rejections, %s', async (_, failures, isValid) => {
  const rejected = Promise.withResolvers<unknown>();
  process.on('unhandledRejection', rejected.resolve);
  onTestFinished(() => void process.off('unhandledRejection', rejected.resolve));
  const { time, keepAlive } = start(failures);
  await time.advance(12_000);
  expect(keepAlive.valid).toBe(isValid);
  expect(await rejected.promise).toEqual(new Error('unexpected'));
});
