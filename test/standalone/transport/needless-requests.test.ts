import { expect, it } from 'vitest';
import { Hedger } from '../../../src/kube/transport/hedging.ts';
import { RequestQueue } from '../../../src/kube/transport/request-queue.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { ManualRequests, refused } from '../support/manual-requests.ts';

/** Starts a read that is overtaken, and of which only the hedge gets a response: a 404. */
function overtakenRead(signal: AbortSignal) {
  const requests = new ManualRequests(({ lane }) => (lane === 'urgent' ? refused(404) : undefined));
  let overtake: (() => void) | undefined;
  const hedger = new Hedger((request, onOvertaken) => {
    overtake ??= onOvertaken;
    return requests.request(request);
  });
  const outcome = hedger.request({ method: 'GET', path: '/x', signal }, {});
  overtake?.();
  return { outcome, sent: requests.sent };
}

it('a 404 for the hedge of a read is final, and cancels the first request', async () => {
  const { outcome, sent } = overtakenRead(new AbortController().signal);
  expect(await outcome).toMatchObject({ kind: 'refused', status: 404 });
  expect(sent[0]?.signal?.aborted).toBe(true);
});

it('a request that was aborted before its start is not hedged', () => {
  const { sent } = overtakenRead(AbortSignal.abort());
  expect(sent.map(({ signal }) => signal?.aborted)).toEqual([true]);
});

it('a request that was aborted before its start does not wait for a connection', async () => {
  const time = new VirtualTime();
  const queue = new RequestQueue(1, new VirtualHost(time));
  await queue.acquire('normal', Infinity, undefined);
  const waiting = queue.acquire('normal', Infinity, AbortSignal.abort());
  expect(await time.settled(Promise.resolve(waiting), 1)).toBeUndefined();
});
