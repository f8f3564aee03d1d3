import { beforeEach, describe, expect, it } from 'vitest';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { LeaseView } from '../../../src/kube/lease/lease-view.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import { FallbackPoller } from '../../../src/kube/lease/fallback-poller.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualStream } from '../../../src/testing/virtual/stream.ts';
import { done, notFound, unknown } from '../sim/world/responses.ts';
import { TestApiServer } from '../testing/api-server-fixture.ts';

/** Records the requests of a client, and passes them to the embedded API server. */
class RecordingRequests implements Requests {
  readonly all: string[] = [];
  /** Stubs for the next requests, in order. A stub that returns undefined lets the request through. */
  readonly stubs: (() => Promise<Outcome<WatchStream>> | undefined)[] = [];
  readonly #requests: DirectRequests;

  constructor(served: TestApiServer, host: VirtualHost) {
    this.#requests = new DirectRequests(served.handler, host, served.token);
  }

  request<T>(request: KubeRequest): Promise<Outcome<T>> {
    this.all.push(request.method);
    const stubs = this.stubs.shift()?.() as Promise<Outcome<T>> | undefined;
    return stubs ?? this.#requests.request<T>(request);
  }

  openWatch(...given: Parameters<Requests['openWatch']>): Promise<Outcome<WatchStream>> {
    const { sendInitialEvents, allowWatchBookmarks } = given[1];
    const way = sendInitialEvents ? 'list' : allowWatchBookmarks ? 'bookmarks' : 'plain';
    this.all.push(`watch ${way}`);
    return this.stubs.shift()?.() ?? this.#requests.openWatch(...given);
  }

  close(): void {
    this.#requests.close();
  }

  breakWatches(): void {
    this.#requests.breakWatches();
  }
}

let served: TestApiServer;
let host: VirtualHost;
let recorded: RecordingRequests;
let view: LeaseView;

beforeEach(() => {
  served = new TestApiServer();
  host = new VirtualHost(served.time);
  recorded = new RecordingRequests(served, host);
  view = viewOf('a');
  return () => view.stopWatch();
});

const deps = () => ({ clock: host, random: () => 0 });

function viewOf(name: string, api = leaseApi(recorded, 'default', 5_000)): LeaseView {
  return new LeaseView(api, name, deps());
}

const missing = () => Promise.resolve(notFound('a'));
const reset = () => Promise.resolve(unknown('read ECONNRESET'));

describe('the watch mode', () => {
  it.each([
    ['no-watch-list', ['watch list', 'watch bookmarks', 'GET']],
    ['no-watch-progress', ['watch list', 'watch bookmarks', 'GET', 'watch plain', 'GET']],
  ] as const)(
    'falls back to a mode that the API server supports (%s), and keeps that mode for ten minutes',
    async (dialect, first) => {
      served.create('a');
      served.handler.watchDialect = dialect;
      const api = leaseApi(recorded, 'default', 5_000);
      const before = viewOf('a', api);
      before.startWatch();
      await served.time.advance(0);
      expect(before.synced).toBe(true);
      expect(recorded.all).toEqual(first);
      const next = viewOf('a', api);
      next.startWatch();
      await served.time.advance(0);
      expect(next.synced).toBe(true);
      expect(recorded.all).toEqual([...first, ...first.slice(-2)]);
      // Simulate an API server upgrade that adds support for WatchList.
      served.handler.watchDialect = 'full';
      await served.time.advance(600_000);
      const last = viewOf('a', api);
      last.startWatch();
      await served.time.advance(0);
      expect(recorded.all.at(-1)).toBe('watch list');
      for (const one of [before, next, last]) one.stopWatch();
      expect(host.timers).toBe(0);
    },
  );

  it('does not fall back to another mode because of a network failure', async () => {
    served.create('a');
    recorded.stubs.push(reset, reset);
    view.startWatch();
    await served.time.advance(1_000);
    expect(view.synced).toBe(true);
    expect(recorded.all).toEqual(['watch list', 'watch list', 'watch list']);
  });
});

describe('a lagging watch', () => {
  /**
   * Makes the API server reject WatchList, so the client falls back to a plain watch. Replaces that watch with a fake
   * stream. Returns a function that sends an event on the stream.
   */
  function stubWatch(): (type: string, version: number) => void {
    served.handler.watchDialect = 'no-watch-list';
    const old = new VirtualStream(() => undefined);
    recorded.stubs.push(
      () => undefined,
      () => Promise.resolve(done(old, 0)),
    );
    return (type, version) => {
      const object = { metadata: { name: 'a', uid: 'uid', resourceVersion: String(version) } };
      old.push(`${JSON.stringify({ type, object })}\n`);
    };
  }

  it('cannot bring back a Lease after a GET has returned 404', async () => {
    served.create('a');
    served.handler.watchDialect = 'no-watch-list';
    const seen: boolean[] = [];
    view.subscribe(() => seen.push(view.state()?.lease !== undefined));
    // Simulate a stale watch cache: the watch still reports the Lease, but both GETs return 404.
    recorded.stubs.push(
      () => undefined,
      () => undefined,
      missing,
      missing,
    );
    view.startWatch();
    await served.time.advance(100);
    expect(seen).toEqual([false]);
    // From here on, GETs find the Lease again, as if it had been recreated.
    served.patch('a', { metadata: { labels: { x: 'y' } } });
    await served.time.advance(100);
    expect(seen).toEqual([false, true]);
  });

  it('verifies a burst of hundreds of stale events with only two reads', async () => {
    const sendEvent = stubWatch();
    view.startWatch();
    await served.time.advance(100);
    recorded.all.length = 0;
    for (let version = 1; version <= 300; version += 1) sendEvent('MODIFIED', version);
    await served.time.advance(100);
    expect(recorded.all).toEqual(['GET', 'GET']);
  });

  it('cannot bring back a deleted Lease with a stale ADDED event', async () => {
    const sendEvent = stubWatch();
    recorded.stubs.push(missing, missing);
    const seen: boolean[] = [];
    view.subscribe(() => seen.push(view.state()?.lease !== undefined));
    view.startWatch();
    await served.time.advance(100);
    sendEvent('DELETED', 3);
    await served.time.advance(100);
    sendEvent('ADDED', 4);
    await served.time.advance(100);
    expect(seen).not.toContain(true);
  });

  it('does not cause polling if the expected event is delivered right after a process pause', () => {
    let due = (): void => undefined;
    let reads = 0;
    const clock = {
      now: () => 0,
      wall: () => 0,
      schedule: (_: number, task: () => void) => {
        due = task;
        return () => (due = () => undefined);
      },
    };
    const poller = new FallbackPoller(clock, () => {
      reads += 1;
      return new Promise(() => undefined);
    });
    poller.expectEvent(true);
    // When a paused process resumes, Node runs overdue timers before it delivers I/O. So the timer fires first, and the
    // watch event follows.
    due();
    poller.caughtUp();
    due();
    expect(reads).toBe(0);
  });
});

it.each([
  ['no-watch-list', 0, 0],
  ['no-watch-progress', 0, 0],
  ['no-watch-list', 1, 0],
  ['no-watch-list', 9, 3],
] as const)(
  'a missing Lease is polled only while the watch is unresponsive (%s, %i unresponsive connections)',
  async (dialect, silent, reads) => {
    served.handler.watchDialect = dialect;
    const open = recorded.openWatch.bind(recorded);
    let left: number = silent;
    recorded.openWatch = (...given) => {
      if (given[1].sendInitialEvents || (left -= 1) < 0) return open(...given);
      const body = new VirtualStream(() => undefined);
      return Promise.resolve({ kind: 'done', body, serverTime: 0 });
    };
    view.startWatch();
    for (let step = 0; step < 5; step += 1) {
      // The server sends bookmarks only if some Lease has changed.
      served.create(`other-${step}`);
      recorded.all.length = 0;
      await served.time.advance(45_000);
    }
    expect(Math.min(recorded.all.length, 3)).toBe(reads);
  },
);

it.each([
  ['full', 0, 100_000],
  ['no-watch-progress', 3, 420_000],
] as const)(
  'a dead watch connection is replaced within minutes, without reporting a failure (%s)',
  async (dialect, after, most) => {
    served.create('a');
    served.handler.watchDialect = dialect;
    const dead = new VirtualStream(() => undefined);
    for (let count = 0; count < after; count += 1) recorded.stubs.push(() => undefined);
    recorded.stubs.push(() => Promise.resolve({ kind: 'done', body: dead, serverTime: 0 }));
    view.startWatch();
    await served.time.advance(0);
    const way = recorded.all.findLast((request) => request.startsWith('watch'));
    recorded.all.length = 0;
    await served.time.advance(most);
    expect(recorded.all.filter((request) => request.startsWith('watch'))).toEqual([way]);
    expect(view.synced).toBe(true);
    expect(view.watchFailure).toBeUndefined();
  },
);
