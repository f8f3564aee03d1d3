import { expect, it, vi } from 'vitest';
import { ConnectionMonitor } from '../../../src/kube/transport/connection-monitor.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { ServerHealth } from '../../../src/kube/transport/server-health.ts';
import { DONE, ManualRequests, refused } from '../support/manual-requests.ts';

const PROBE = { method: 'GET', path: '/ok', lane: 'heartbeats' } as const;
const LOST_WRITE = { method: 'PUT', path: '/lost' } as const;
const LOST_RENEWAL: KubeRequest = { ...LOST_WRITE, lane: 'heartbeats', isCallerManaged: true };

function monitored() {
  const requests = new ManualRequests(({ path }) => ({ '/ok': DONE, '/busy': refused(429) })[path]);
  const { time, clock } = requests;
  const health = new ServerHealth({ clock, random: () => 0.5, observe: () => undefined });
  const monitor = new ConnectionMonitor(requests, clock, health, () => undefined);
  return {
    requests,
    time,
    monitor,
    /** Returns a spy that receives the outcome. */
    send: (request: KubeRequest) => {
      const onOutcome = vi.fn();
      void monitor.request(request).then(onOutcome);
      return onOutcome;
    },
    /** Loses one probe, and lets a later one get its response. */
    overtakeProbe: async (afterMs: number) => {
      void monitor.request({ ...PROBE, path: '/lost' });
      await time.advance(afterMs);
      await monitor.request(PROBE);
    },
  };
}

it('replaces the connections at most once in 10 s', async () => {
  const { requests, overtakeProbe } = monitored();
  const replacedAt: number[] = [];
  requests.dropConnections.mockImplementation(() => replacedAt.push(requests.elapsedMs));
  while (requests.elapsedMs < 25_000) await overtakeProbe(1_000);
  expect(replacedAt).toEqual([1_000, 11_000, 21_000]);
});

it('gives up a request from before the replacement once it is overdue, and keeps a later one', async () => {
  const { time, send, overtakeProbe } = monitored();
  const older = send(LOST_WRITE);
  await overtakeProbe(600);
  const later = send(LOST_WRITE);
  await time.advance(399);
  expect(older).not.toHaveBeenCalled();

  await time.advance(1);
  expect(older.mock.calls).toMatchObject([[{ kind: 'unknown', sent: true }]]);
  await time.advance(5_000);
  expect(later).not.toHaveBeenCalled();
});

it.each([600, 2_000])(
  'keeps a renewal open when the connections are replaced %i ms after it was sent',
  async (afterMs) => {
    const { time, send, overtakeProbe } = monitored();
    const [renewal, write] = [send(LOST_RENEWAL), send(LOST_WRITE)];
    await overtakeProbe(afterMs);
    await time.advance(5_000);
    expect(write).toHaveBeenCalledOnce();
    expect(renewal).not.toHaveBeenCalled();
  },
);

it('a 429 causes neither a hedge nor a replacement, because earlier requests may still be queued', async () => {
  const { requests, time, monitor } = monitored();
  const onOvertaken = vi.fn();
  void monitor.request({ ...LOST_RENEWAL, method: 'GET' }, onOvertaken);
  await time.advance(2_000);
  await monitor.request({ ...PROBE, path: '/busy' });
  expect(onOvertaken).not.toHaveBeenCalled();
  expect(requests.dropConnections).not.toHaveBeenCalled();

  await monitor.request(PROBE);
  expect(onOvertaken).toHaveBeenCalledOnce();
  expect(requests.dropConnections).toHaveBeenCalledOnce();
});
