import { describe, expect, it } from 'vitest';
import {
  formatClients,
  parseClients,
  type Clients,
} from '../../../src/lock-server/server/awaited.ts';
import { hashOf, type LockRequest, type Claim } from '../../../src/lock-server/server/messages.ts';
import { Partition } from '../../../src/lock-server/server/partition.ts';

function ask(id: number, lock: string): LockRequest {
  return [id, lock, 'exclusive', 1, 1, null];
}

function claim(id: number, lock: string, counter = id): Claim {
  return [...ask(id, lock), 8, counter];
}

/** A partition whose last owner has told its clients, or none. */
function after(awaited?: Clients): { partition: Partition; heard: unknown[][] } {
  const heard: unknown[][] = [];
  const partition = new Partition({
    number: 0,
    epoch: 9,
    awaited,
    wall: () => 0,
    limits: { ofClient: 10, ofLock: 10, ofPartition: 10 },
    counts: { granted: 0, refused: 0 },
    tell: (client, message) => heard.push([client, ...message]),
    onRecovered: () => heard.push(['recovered']),
    onFull: () => undefined,
  });
  return { partition, heard };
}

/** Who has heard what of which request since the last look. */
function briefly(heard: unknown[][]): string[] {
  return heard.splice(0).map(([who, kind, , what]) => [who, kind, what].join(' ').trim());
}

const MISSING: Clients = new Map([
  ['missing', { held: new Set([hashOf('held')]), waited: new Set([hashOf('waited')]) }],
]);

describe('a partition after an owner that knew its clients', () => {
  it('keeps back only the locks of those who are missing', () => {
    const { partition, heard } = after(MISSING);
    for (const [id, lock] of ['free', 'held', 'waited'].entries()) {
      partition.get('other', ask(id, lock), false);
    }
    expect(briefly(heard)).toEqual(['other got 0', 'other queued 1', 'other queued 2']);
    partition.awaitHolders();
    expect(briefly(heard)).toEqual(['other got 2']);
    partition.forget('missing');
    expect(briefly(heard)).toEqual(['other got 1', 'recovered']);
  });

  it('gives them back what they held, and nothing else', () => {
    const { partition, heard } = after(MISSING);
    partition.hello('missing', [claim(1, 'held'), claim(2, 'free')], []);
    expect(partition.locks.get('held')?.holders).toMatchObject([{ client: 'missing' }]);
    expect(partition.locks.get('free')).toBeUndefined();
    expect(briefly(heard)).toContain('recovered');
  });

  it('answers tries as soon as the lock is not kept back', () => {
    const { partition, heard } = after(MISSING);
    partition.get('other', ask(1, 'held'), true);
    partition.hello('missing', [claim(1, 'held')], []);
    expect(briefly(heard)).toContain('other taken 1');
  });
});

it('what one owner tells the next names the clients if there are too many locks, and nobody if there are too many clients', () => {
  const held = new Set(Array.from({ length: 30_000 }, (_, lock) => hashOf(String(lock))));
  const many: Clients = new Map([['one', { held, waited: new Set() }]]);
  expect(parseClients(formatClients(many))).toEqual(
    new Map([['one', { held: undefined, waited: new Set() }]]),
  );
  const names = Array.from({ length: 30_000 }, (_, name) => `client-${String(name)}`);
  const crowd = new Map(names.map((name) => [name, { held: new Set([1]), waited: new Set([2]) }]));
  expect(formatClients(crowd)).toBeUndefined();
});

/** One of three permits, or more. */
function permits(weight: number, counter: number): Claim {
  return [1, 'slots', 'permit', weight, 3, null, 8, counter];
}

describe('claims that contradict each other', () => {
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
  it.each(orders)('cost nobody a lock that fits beside later grants: %s, %s, %s', (...order) => {
    const { partition } = after();
    for (const client of order) partition.hello(client, [claims.get(client) ?? permits(1, 0)], []);
    const holders = partition.locks.get('slots')?.holders.map(({ client }) => client);
    expect(holders?.sort()).toEqual(['second', 'third']);
  });

  it('leave no lock behind that nobody seems to hold', () => {
    const { partition } = after();
    partition.hello('stale', [claim(1, 'order', 3)], []);
    partition.hello('holder', [], [claim(1, 'order', 9)]);
    partition.hello('holder', [claim(2, 'order', 4)], []);
    expect(partition.locks.get('order')?.holders).toMatchObject([{ client: 'holder', id: 2 }]);
  });
});

it('grants no permits beside those of a program that states another number', () => {
  const { partition, heard } = after();
  partition.get('other', [1, 'slots', 'permit', 1, 9, null], false);
  partition.hello('holder', [permits(3, 1)], []);
  partition.recovered();
  expect(heard).not.toContainEqual(expect.arrayContaining(['other', 'got']));
  partition.free('holder', 1);
  expect(heard).toContainEqual(expect.arrayContaining(['other', 'got']));
});

it('repeats a request to release a lock, which its holder may not have heard', () => {
  const { partition, heard } = after();
  partition.hello('holder', [claim(1, 'order')], []);
  for (const holder of partition.locks.get('order')?.holders ?? [])
    partition.ask(holder, 'an update');
  heard.length = 0;
  partition.hello('holder', [claim(1, 'order')], []);
  expect(heard).toContainEqual(['holder', 'wanted', 0, 1, 'an update']);
});

it('tells those their ticket who begin to wait with a hello, so that they keep their place', () => {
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
