import { expect, it, vi } from 'vitest';
import { OverduePolicy } from '../../../src/kube/transport/overdue.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

function setUp() {
  const time = new VirtualTime();
  const host = new VirtualHost(time);
  const policy = new OverduePolicy(host);
  const onOverdue = vi.fn();
  const send = () => policy.schedule({ method: 'PUT' }, host.now(), onOverdue);
  return { time, host, onOverdue, send };
}

it('overdue requests share one timer, which ends with the last of them', async () => {
  const { time, host, onOverdue, send } = setUp();
  const requests = Array.from({ length: 100 }, send);
  await time.advance(5_000);
  expect(onOverdue).toHaveBeenCalledTimes(100);
  expect(host.timers).toBe(1);
  for (const request of requests) request.stop();
  expect(host.timers).toBe(0);
});

it('measures the latency of overdue requests that overlap or follow each other', async () => {
  const { time, send } = setUp();
  const first = send();
  await time.advance(1_200);
  const second = send();
  await time.advance(3_000);
  expect(first.stop()).toBe(4_200);
  await time.advance(3_000);
  expect(second.stop()).toBe(6_000);
  const third = send();
  await time.advance(3_000);
  expect(third.stop()).toBe(3_000);
});

it('the latency of an overdue request excludes a pause of the process', async () => {
  const { time, host, send } = setUp();
  const request = send();
  await time.advance(2_000);
  host.pause();
  await time.advance(60_000);
  host.resume();
  await time.advance(1_000);
  expect(request.stop()).toBe(3_000);
});
