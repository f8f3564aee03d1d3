import { describe, expect, it } from 'vitest';
import {
  formatClients,
  parseClients,
  type Clients,
} from '../../../src/lock-server/server/recovery-state.ts';
import { hashOf, type LockRequest, type Claim } from '../../../src/lock-server/server/messages.ts';
import { Partition } from '../../../src/lock-server/server/partition.ts';

function ask(id: number, lock: string): LockRequest {
  return [id, lock, 'exclusive', 1, 1, null];
}

function claim(id: number, lock: string, counter = id): Claim {
  return [...ask(id, lock), 8, counter];
}

/** Creates a partition in recovery. `awaited` is the previous owner's client list, if it stored one. */
function after(awaited?: Clients): { partition: Partition; heard: unknown[][] } {
  const heard: unknown[][] = [];
  const partition = new Partition({
    number: 0,
    epoch: 9,
    awaited,
    wall: () => 0,
    limits: { ofClient: 10, ofLock: 10, ofPartition: 10 },
    counts: { granted: 0, refused: 0 },
    send: (client, message) => heard.push([client, ...message]),
    onRecovered: () => heard.push(['recovered']),
    onFull: () => undefined,
  });
  return { partition, heard };
}

/** Drains the sent messages, and formats each as `client type id`. */
function drain(heard: unknown[][]): string[] {
  return heard.splice(0).map(([who, kind, , what]) => [who, kind, what].join(' ').trim());
}

const MISSING: Clients = new Map([
  ['missing', { held: new Set([hashOf('held')]), waited: new Set([hashOf('waited')]) }],
]);

describe('a partition that recovers with a client list', () => {
  it('reserves only the locks of clients that have not reported yet', () => {
    const { partition, heard } = after(MISSING);
    for (const [id, lock] of ['free', 'held', 'waited'].entries()) {
      partition.get('other', ask(id, lock), false);
    }
    expect(drain(heard)).toEqual(['other got 0', 'other queued 1', 'other queued 2']);
    partition.awaitHolders();
    expect(drain(heard)).toEqual(['other got 2']);
    partition.forget('missing');
    expect(drain(heard)).toEqual(['other got 1', 'recovered']);
  });

  it('accepts claims only for the locks that the list shows as held by the client', () => {
    const { partition, heard } = after(MISSING);
    partition.hello('missing', [claim(1, 'held'), claim(2, 'free')], []);
    expect(partition.locks.get('held')?.holders).toMatchObject([{ client: 'missing' }]);
    expect(partition.locks.get('free')).toBeUndefined();
    expect(drain(heard)).toContain('recovered');
  });

  it('responds to a pending try as soon as the lock is no longer reserved', () => {
    const { partition, heard } = after(MISSING);
    partition.get('other', ask(1, 'held'), true);
    partition.hello('missing', [claim(1, 'held')], []);
    expect(drain(heard)).toContain('other taken 1');
  });
});

it('the client list uses wildcards if there are too many locks, and is omitted if there are too many clients', () => {
  const held = new Set(Array.from({ length: 30_000 }, (_, lock) => hashOf(String(lock))));
  const many: Clients = new Map([['one', { held, waited: new Set() }]]);
  expect(parseClients(formatClients(many))).toEqual(
    new Map([['one', { held: undefined, waited: new Set() }]]),
  );
  const names = Array.from({ length: 30_000 }, (_, name) => `client-${String(name)}`);
  const crowd = new Map(names.map((name) => [name, { held: new Set([1]), waited: new Set([2]) }]));
  expect(formatClients(crowd)).toBeUndefined();
});

/** A claim for `weight` permits of a semaphore with three permits. */
function permits(weight: number, counter: number): Claim {
  return [1, 'slots', 'permit', weight, 3, null, 8, counter];
}

describe('conflicting claims during recovery', () => {
  const claims = new Map([
    ['stale', permits(2, 1)],
    ['second', permits(1, 2)],
    ['third', permits(2, 3)],
  ]);
  const orders = [
    ['stale', 'second', 'third'],
    ['third', 'stale', 'second'],
    ['second', 'third', 'stale'],
  ];
  it.each(orders)(
    'evict only holds that conflict with later grants, in hello order %s, %s, %s',
    (...order) => {
      const { partition } = after();
      for (const client of order)
        partition.hello(client, [claims.get(client) ?? permits(1, 0)], []);
      const holders = partition.locks.get('slots')?.holders.map(({ client }) => client);
      expect(holders?.sort()).toEqual(['second', 'third']);
    },
  );

  it('keep the lock registered when its only holder is evicted by a later claim', () => {
    const { partition } = after();
    partition.hello('stale', [claim(1, 'order', 3)], []);
    partition.hello('holder', [], [claim(1, 'order', 9)]);
    partition.hello('holder', [claim(2, 'order', 4)], []);
    expect(partition.locks.get('order')?.holders).toMatchObject([{ client: 'holder', id: 2 }]);
  });
});

it('a partition grants no permits while a holder states a different number of permits', () => {
  const { partition, heard } = after();
  partition.get('other', [1, 'slots', 'permit', 1, 9, null], false);
  partition.hello('holder', [permits(3, 1)], []);
  partition.recovered();
  expect(heard).not.toContainEqual(expect.arrayContaining(['other', 'got']));
  partition.free('holder', 1);
  expect(heard).toContainEqual(expect.arrayContaining(['other', 'got']));
});

it("a partition resends a release request after the holder's next hello", () => {
  const { partition, heard } = after();
  partition.hello('holder', [claim(1, 'order')], []);
  for (const holder of partition.locks.get('order')?.holders ?? [])
    partition.requestRelease(holder, 'an update');
  heard.length = 0;
  partition.hello('holder', [claim(1, 'order')], []);
  expect(heard).toContainEqual(['holder', 'wanted', 0, 1, 'an update']);
});

it('a partition sends a ticket to each waiter whose hello has none', () => {
  const { partition, heard } = after();
  partition.hello('holder', [claim(1, 'order')], []);
  partition.hello('first', [], [[...ask(1, 'order'), 0, 0]]);
  partition.hello('second', [], [[...ask(1, 'order'), 0, 0]]);
  partition.hello('second', [], [[...ask(1, 'order'), 9, 2]]);
  const queued = heard.filter(([, kind]) => kind === 'queued');
  expect(queued).toEqual([
    ['first', 'queued', 0, 1, 9, 1, 0],
    ['second', 'queued', 0, 1, 9, 2, 1],
  ]);
});
