import { expect, it, vi } from 'vitest';
import { noResponse, type Outcome } from '../../../src/kube/outcome.ts';
import { ConnectionMonitor } from '../../../src/kube/transport/connection-monitor.ts';
import { Hedger } from '../../../src/kube/transport/hedging.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { ServerHealth } from '../../../src/kube/transport/server-health.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

const refused = (status: number) =>
  ({
    kind: 'refused',
    status,
    reason: '',
    message: '',
    causes: [],
    retryAfter: undefined,
  }) as const;

const OUTCOMES = {
  success: { kind: 'done', body: {}, serverTime: undefined },
  conflict: refused(409),
  denial: refused(403),
  timeout: noResponse(new Error('timeout')),
  unsent: noResponse(new Error('refused'), false),
  open: undefined,
} as const;

it.each([
  ['success', 'open', { kind: 'done' }],
  ['conflict', 'open', { kind: 'unknown', sent: true }],
  ['denial', 'success', { kind: 'done' }],
  ['denial', 'timeout', { kind: 'unknown', sent: true }],
  ['denial', 'denial', { kind: 'refused' }],
  ['timeout', 'success', { kind: 'done' }],
  ['timeout', 'conflict', { kind: 'unknown', sent: true }],
  ['timeout', 'unsent', { kind: 'unknown', sent: true }],
  ['unsent', 'conflict', { kind: 'refused' }],
] as const)('a hedged write with the outcomes %s and %s is %j', async (sooner, later, result) => {
  for (const isHedgeSooner of [false, true]) {
    const sent: { request: KubeRequest; respond: (outcome: Outcome<never>) => void }[] = [];
    let overtake: (() => void) | undefined;
    const hedger = new Hedger((request, onOvertaken) => {
      overtake ??= onOvertaken;
      return new Promise<Outcome<never>>((respond) => sent.push({ request, respond }));
    });
    const outcome = hedger.request({ method: 'PUT', path: '/x' }, {});
    overtake?.();
    overtake?.();
    expect(sent.map(({ request }) => request.signal?.aborted)).toEqual([false, false]);

    const [first, second] = isHedgeSooner ? sent.toReversed() : sent;
    first?.respond(OUTCOMES[sooner] as Outcome<never>);
    if (later !== 'open') second?.respond(OUTCOMES[later] as Outcome<never>);
    expect(await outcome).toMatchObject(result);
    expect(second?.request.signal?.aborted).toBe(later === 'open');
  }
});

it('a request is not overdue for time before it is sent, between its tries, or in a blocked event loop', async () => {
  const time = new VirtualTime();
  const host = new VirtualHost(time);
  const request = vi.fn((_: KubeRequest) => new Promise<never>(() => undefined));
  const onOverdue = vi.fn();
  const monitor = new ConnectionMonitor(
    { request, openWatch: vi.fn(), close: vi.fn() },
    host,
    new ServerHealth({ clock: host, random: () => 0.5, observe: () => undefined }),
    onOverdue,
  );
  void monitor.request({ method: 'PUT', path: '/x' });
  const { onSent, onEnded } = request.mock.calls[0]?.[0] ?? {};
  await time.advance(5_000);
  onSent?.();
  onEnded?.();
  await time.advance(5_000);
  onSent?.();
  host.pause();
  await time.advance(5_000);
  host.resume();
  await time.advance(900);
  expect(onOverdue).not.toHaveBeenCalled();

  await time.advance(200);
  expect(onOverdue).toHaveBeenCalledOnce();
});
