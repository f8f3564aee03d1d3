import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Liveness } from '../../../src/operator/liveness.ts';
import { WorkMonitor } from '../../../src/operator/work-monitor.ts';
import { WorkQueue } from '../../../src/operator/work-queue.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { pause, type Clock } from '../../../src/util/clock.ts';

const WORKERS = 16;
const WORKERS_PER_NAMESPACE = 4;

let time: VirtualTime;
let clock: Clock;
let stopping: AbortController;

beforeEach(() => {
  time = new VirtualTime();
  clock = new VirtualHost(time);
  stopping = new AbortController();
});

afterEach(() => stopping.abort());

/** Values are `namespace/name`. */
function namespaceOf(value: string): string {
  return value.slice(0, value.indexOf('/'));
}

function newQueue(laneOf: (value: string) => string = String): WorkQueue<string> {
  const monitor = new WorkMonitor(clock, new Liveness(clock));
  return new WorkQueue({ clock, monitor }, { controller: 'pod-locks', namespaceOf, laneOf });
}

function flood(queue: WorkQueue<string>, namespace: string, count: number): void {
  for (let at = 0; at < count; at += 1) queue.add(`${namespace}/${at}`);
}

/** Runs the queue, and returns the batches in the order of their start. */
function run(queue: WorkQueue<string>, work: (batch: string) => Promise<unknown>): string[] {
  const started: string[] = [];
  void queue.run(stopping.signal, async (values) => {
    started.push(values.join(' '));
    await work(values.join(' '));
  });
  return started;
}

describe('WorkQueue', () => {
  it('processes lanes independently, and batches the values that arrive for a busy lane', async () => {
    const queue = newQueue(namespaceOf);
    const blocked = Promise.withResolvers<undefined>();
    const started = run(queue, async (batch) => batch === 'a/1' && blocked.promise);
    for (const value of ['a/1', 'b/1']) queue.add(value);
    await time.advance(1);
    for (const value of ['a/2', 'a/3', 'b/2']) queue.add(value);
    await time.advance(1);
    expect(started).toEqual(['a/1', 'b/1', 'b/2']);
    blocked.resolve(undefined);
    await time.advance(1);
    expect(started).toEqual(['a/1', 'b/1', 'b/2', 'a/2 a/3']);
  });

  it('processes a key that its own worker adds only after that worker has ended', async () => {
    const queue = newQueue();
    queue.add('a/1');
    const started = run(queue, () => {
      queue.add('a/1');
      return pause(clock, 100);
    });
    await time.advance(150);
    expect(started).toEqual(['a/1', 'a/1']);
  });

  it('limits the number of workers', async () => {
    const queue = newQueue();
    for (let at = 0; at < 100; at += 1) flood(queue, String(at), 1);
    const started = run(queue, () => pause(clock, 1_000));
    await time.advance(500);
    expect(started).toHaveLength(WORKERS);
    expect(queue.depth).toBe(100 - WORKERS);
    await time.advance(10_000);
    expect(new Set(started).size).toBe(100);
  });

  it('keeps workers free for other namespaces while the work of one namespace hangs', async () => {
    const queue = newQueue();
    flood(queue, 'slow', 100);
    const started = run(queue, () => pause(clock, 10_000));
    await time.advance(1);
    queue.add('other/1');
    await time.advance(1);
    expect(started.slice(WORKERS_PER_NAMESPACE)).toEqual(['other/1']);
  });

  it('keeps a worker free while the work of eight namespaces hangs', async () => {
    const queue = newQueue();
    const started = run(queue, () => pause(clock, 10_000));
    for (const namespace of 'abcdefgh') {
      flood(queue, namespace, 100);
      await time.advance(1);
    }
    queue.add('other/1');
    await time.advance(1);
    expect(started).toContain('other/1');
  });

  it('lets namespaces take turns if all workers are busy', async () => {
    const queue = newQueue();
    for (const namespace of 'abcdefgh') flood(queue, namespace, 100);
    const started = run(queue, () => pause(clock, 1_000));
    await time.advance(1);
    queue.add('late/1');
    await time.advance(1_500);
    expect(started).toContain('late/1');
  });

  it('uses no worker for values that wait for their retry', async () => {
    const queue = newQueue();
    flood(queue, 'a', 100);
    const started = run(queue, (value) => {
      queue.done(value, false);
      return Promise.resolve();
    });
    await time.advance(1);
    expect(started).toHaveLength(100);
    await time.advance(300);
    expect(started).toHaveLength(200);
  });

  it('inspects each value a constant number of times', async () => {
    let calls = 0;
    const queue = newQueue((value) => {
      calls += 1;
      return value;
    });
    flood(queue, 'a', 2_000);
    const started = run(queue, () => Promise.resolve());
    await time.advance(1);
    expect(started).toHaveLength(2_000);
    expect(calls).toBe(2_000);
  });

  it('lets timers run during a backlog of work that only uses the CPU', async () => {
    const host = clock;
    let cpuMs = 0;
    clock = {
      now: () => host.now() + cpuMs,
      wall: () => host.wall(),
      schedule: (delay, task) => host.schedule(delay, task),
    };
    const queue = newQueue();
    flood(queue, 'a', 1_000);
    const renewal = pause(clock, 0).then(() => started.length);
    const started = run(queue, () => Promise.resolve((cpuMs += 1)));
    await time.advance(1_000);
    expect(await renewal).toBeLessThan(20);
    expect(started).toHaveLength(1_000);
  });

  it('starts no work after the signal has aborted, and waits for the running workers', async () => {
    const queue = newQueue();
    flood(queue, 'a', 100);
    let ended = 0;
    const running = queue.run(stopping.signal, async () => {
      await pause(clock, 1_000);
      ended += 1;
    });
    await time.advance(1);
    stopping.abort();
    await time.settled(running);
    expect(ended).toBe(WORKERS_PER_NAMESPACE);
  });
});
