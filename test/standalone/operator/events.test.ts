import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Notice } from '../../../src/kube/kubernetes-events.ts';
import { EventSeries } from '../../../src/operator/events/event-series.ts';
import { EventWriter } from '../../../src/operator/events/event-writer.ts';
import { notFound } from '../sim/world/responses.ts';
import { forAll } from '../fuzz/budget.ts';
import {
  FakeRequests,
  FORBIDDEN,
  OK,
  ManualClock,
  drain,
  labelled,
  released,
  revoked,
  settled,
} from './operator-report-fixtures.ts';

describe('EventWriter', () => {
  interface Body {
    readonly involvedObject?: { readonly kind: string; readonly name: string };
    readonly metadata?: { readonly name: string };
    readonly reason?: string;
    readonly count: number;
  }
  const bodies = (requests: FakeRequests): Body[] => requests.sent.map(({ body }) => body as Body);

  it('writes Events for the session, Pod and lock, and increments their count when they repeat', async () => {
    const requests = new FakeRequests();
    const clock = new ManualClock();
    const events = new EventWriter(requests, clock);
    const tell = async (): Promise<void> => {
      events.report(revoked);
      events.report(settled);
      await drain();
    };
    await tell();
    const first = bodies(requests);
    expect(
      first.map(({ reason = '', involvedObject }) => {
        return `${reason} ${involvedObject?.kind ?? ''} ${involvedObject?.name ?? ''}`;
      }),
    ).toEqual([
      'SessionRevoked Lease billing-0-1f9a3c21',
      'SessionRevoked Pod billing-0',
      'Reclaimed Lease invoices',
    ]);
    clock.time = 30_000;
    await tell();
    const again = requests.sent.slice(3);
    expect(again.map(({ method, path }) => `${method} ${path}`)).toEqual(
      first.map(({ metadata }) => {
        return `PATCH /api/v1/namespaces/billing/events/${metadata?.name ?? ''}`;
      }),
    );
    expect(again.map(({ body }) => body)).toMatchObject(
      first.map(() => ({ count: 2, lastTimestamp: '2026-01-01T11:30:31Z' })),
    );
  });

  it('recreates an Event that the API server has deleted', async () => {
    const requests = new FakeRequests(({ method }) => (method === 'PATCH' ? notFound('x') : OK));
    const events = new EventWriter(requests, new ManualClock());
    for (let times = 0; times < 3; times += 1) {
      events.report(settled);
      await drain();
    }
    expect(requests.sent.map(({ method }) => method)).toEqual([
      'POST',
      'PATCH',
      'POST',
      'PATCH',
      'POST',
    ]);
    expect(bodies(requests).at(-1)?.count).toBe(3);
  });

  it('creates a new Event if patching Events is forbidden', async () => {
    const requests = new FakeRequests(({ method }) => (method === 'PATCH' ? FORBIDDEN : OK));
    const events = new EventWriter(requests, new ManualClock());
    for (let times = 0; times < 2; times += 1) {
      events.report(settled);
      await drain();
    }
    expect(requests.sent.map(({ method }) => method)).toEqual(['POST', 'PATCH', 'POST']);
    const names = bodies(requests).map(({ metadata }) => metadata?.name);
    expect(names[2]).not.toBe(names[0]);
  });

  it('counts Events by reason and result', async () => {
    const counted: string[] = [];
    const answers = [OK, FORBIDDEN];
    const requests = new FakeRequests(() => answers.shift() ?? OK);
    const count = (reason: string, result: string): void => {
      counted.push(`${reason} ${result}`);
    };
    const events = new EventWriter(requests, new ManualClock(), count);
    events.report(revoked);
    await drain();
    for (let times = 0; times < 30; times += 1) events.report(settled);
    await drain();
    expect(counted.slice(0, 2)).toEqual(['SessionRevoked written', 'SessionRevoked failed']);
    expect(counted.filter((one) => one === 'Reclaimed written')).toHaveLength(25);
    expect(counted.filter((one) => one === 'Reclaimed dropped')).toHaveLength(5);
  });

  it('writes Events for the Lease and the Pod of a dead leader', async () => {
    const requests = new FakeRequests();
    const events = new EventWriter(requests, new ManualClock());
    for (const report of [released, labelled('set')]) events.report(report);
    await drain();
    const why =
      'released for its leader billing-0_x: container main of Pod billing-0 ended at 2026-01-01T11:30:00.000Z (OOMKilled, exit code 137)';
    expect(bodies(requests)).toMatchObject([
      { reason: 'LeaderReleased', involvedObject: { uid: 'lease-uid' }, message: why },
      { involvedObject: { uid: 'pod-uid' }, message: `Lease controller was ${why}` },
    ]);
  });

  it('writes no Event for a lock that the dead session only waited for', async () => {
    const requests = new FakeRequests();
    new EventWriter(requests, new ManualClock()).report({ ...settled, held: false });
    await drain();
    expect(requests.sent).toEqual([]);
  });
});

describe('EventSeries', () => {
  const subject = {
    apiVersion: 'v1',
    kind: 'Pod',
    namespace: 'billing',
    name: 'billing-0',
    uid: 'u',
  };
  const notice = (message: string): Notice => ({ type: 'Normal', reason: 'LockAcquired', message });

  it('merges similar Events into one Event after ten distinct messages', () => {
    const series = new EventSeries(new ManualClock());
    const told = Array.from({ length: 13 }, (_, at) => series.admit(subject, notice(String(at))));
    const names = new Set(told.map((one) => one?.event.name));
    expect(names.size).toBe(11);
    expect(told.at(-1)).toMatchObject({
      notice: { message: '(combined from similar events): 12' },
      event: { count: 3 },
    });
    // Message '3' was among the first ten distinct messages, so it has a separate Event. A repeat updates that Event
    // and not the combined Event.
    expect(series.admit(subject, notice('3'))).toMatchObject({
      notice: { message: '3' },
      event: { count: 2 },
    });
  });

  it('starts a new Event after an hour, because the API server may have deleted the old Event', () => {
    const clock = new ManualClock();
    const series = new EventSeries(clock);
    const first = series.admit(subject, notice('x'));
    clock.time = 3_600_001;
    const second = series.admit(subject, notice('x'));
    expect(second?.event.count).toBe(1);
    expect(second?.event.name).not.toBe(first?.event.name);
  });

  it('never exceeds the rate limit of an object, and limits each object separately', async () => {
    const tellings = fc.array(fc.tuple(fc.nat(400_000), fc.nat(3), fc.nat(40)), { maxLength: 200 });
    await forAll(100, [tellings], (times) => {
      const clock = new ManualClock();
      const series = new EventSeries(clock);
      const admitted: number[] = [];
      for (const [wait, message, many] of times) {
        clock.time += wait;
        for (let count = 0; count < many; count += 1) {
          if (series.admit(subject, notice(String(message)))) admitted.push(clock.time);
        }
      }
      expect(admitted.length).toBeLessThanOrEqual(25 + clock.time / 300_000);
      expect(series.admit({ ...subject, uid: 'other' }, notice('x'))).toBeDefined();
    });
  });
});
