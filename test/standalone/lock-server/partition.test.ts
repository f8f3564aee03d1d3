import { describe, expect, it } from 'vitest';
import {
  formatClients,
  parseClients,
  type Clients,
} from '../../../src/lock-server/server/recovery-state.ts';
import { hashOf } from '../../../src/lock-server/server/messages.ts';
import { Partition } from '../../../src/lock-server/server/partition.ts';
import type { Claim, LockRequest } from '../../../src/lock-server/server/decode.ts';

function ask(id: number, lock: string): LockRequest {
  return { id, lock, mode: 'exclusive', weight: 1, of: 1, data: null };
}

function claim(id: number, lock: string, counter = id): Claim {
  return { ...ask(id, lock), epoch: 8, counter };
}

/**
 * Creates a partition that a lock server has just taken over. The partition waits for clients to report their locks.
 * `awaited` is the previous owner's client list, if there is one.
 */
function recoveringPartition(awaited?: Clients): { partition: Partition; heard: unknown[][] } {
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

/** Removes all recorded server messages from the array, and returns each as the string `client type id`. */
function drain(heard: unknown[][]): string[] {
  return heard.splice(0).map(([who, kind, , what]) => [who, kind, what].join(' ').trim());
}

const MISSING: Clients = new Map([
  ['missing', { held: new Set([hashOf('held')]), waited: new Set([hashOf('waited')]) }],
]);

describe("a partition that is taken over with the previous owner's client list", () => {
  it('blocks only the locks of listed clients that have not reconnected yet', () => {
    const { partition, heard } = recoveringPartition(MISSING);
    for (const [id, lock] of ['free', 'held', 'waited'].entries()) {
      partition.get('other', ask(id, lock), false);
    }
    expect(drain(heard)).toEqual(['other got 0', 'other queued 1', 'other queued 2']);
    partition.stopWithholdingForWaiters();
    expect(drain(heard)).toEqual(['other got 2']);
    partition.forget('missing');
    expect(drain(heard)).toEqual(['other got 1', 'recovered']);
  });

  it('lets a reconnecting client reclaim only the locks that the list records for that client', () => {
    const { partition, heard } = recoveringPartition(MISSING);
    partition.hello('missing', [claim(1, 'held'), claim(2, 'free')], []);
    expect(partition.locks.get('held')?.holders).toMatchObject([{ client: 'missing' }]);
    expect(partition.locks.get('free')).toBeUndefined();
    expect(drain(heard)).toContain('recovered');
  });

  it('responds to a pending tryAcquire as soon as the previous holder has reconnected', () => {
    const { partition, heard } = recoveringPartition(MISSING);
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
  const names = Array.from({ length: 30_000 }, (_, name) => `client-${name}`);
  const crowd = new Map(names.map((name) => [name, { held: new Set([1]), waited: new Set([2]) }]));
  expect(formatClients(crowd)).toBeUndefined();
});

/**
 * Returns a `Claim`: the report of a reconnecting client that it holds `weight` permits. The semaphore has three
 * permits. A higher `counter` means a more recent grant.
 */
function permits(weight: number, counter: number): Claim {
  return { ...claim(1, 'slots', counter), mode: 'permit', weight, of: 3 };
}

describe('when clients report conflicting lock ownership after a partition takeover', () => {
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
    'only the client with the oldest grant loses its permits (reconnect order: %s, %s, %s)',
    (...order) => {
      const { partition } = recoveringPartition();
      for (const client of order)
        partition.hello(client, [claims.get(client) ?? permits(1, 0)], []);
      const holders = partition.locks.get('slots')?.holders.map(({ client }) => client);
      expect(holders?.sort()).toEqual(['second', 'third']);
    },
  );

  it('the client with the newer grant keeps the lock, even if the lock briefly has no holder', () => {
    const { partition } = recoveringPartition();
    partition.hello('stale', [claim(1, 'order', 3)], []);
    partition.hello('holder', [], [claim(1, 'order', 9)]);
    partition.hello('holder', [claim(2, 'order', 4)], []);
    expect(partition.locks.get('order')?.holders).toMatchObject([{ client: 'holder', id: 2 }]);
  });
});

it('a partition grants no permits beyond the lower limit of a holder that reports during the recovery', () => {
  const { partition, heard } = recoveringPartition();
  partition.get('other', { ...ask(1, 'slots'), mode: 'permit', of: 9 }, false);
  partition.hello('holder', [permits(3, 1)], []);
  partition.recovered();
  expect(heard).not.toContainEqual(expect.arrayContaining(['other', 'got']));
  partition.free('holder', 1);
  expect(heard).toContainEqual(expect.arrayContaining(['other', 'got']));
});

it('a partition resends a pending release request when the holder reconnects', () => {
  const { partition, heard } = recoveringPartition();
  partition.hello('holder', [claim(1, 'order')], []);
  for (const holder of partition.locks.get('order')?.holders ?? [])
    partition.requestRelease(holder, 'an update');
  heard.length = 0;
  partition.hello('holder', [claim(1, 'order')], []);
  expect(heard).toContainEqual(['holder', 'wanted', 0, 1, 'an update']);
});

it('a partition sends a queue position to each reconnecting waiter that has no position yet', () => {
  const { partition, heard } = recoveringPartition();
  partition.hello('holder', [claim(1, 'order')], []);
  partition.hello('first', [], [{ ...ask(1, 'order'), epoch: 0, counter: 0 }]);
  partition.hello('second', [], [{ ...ask(1, 'order'), epoch: 0, counter: 0 }]);
  partition.hello('second', [], [{ ...ask(1, 'order'), epoch: 9, counter: 2 }]);
  const queued = heard.filter(([, kind]) => kind === 'queued');
  expect(queued).toEqual([
    ['first', 'queued', 0, 1, 9, 1, 0],
    ['second', 'queued', 0, 1, 9, 2, 1],
  ]);
});
