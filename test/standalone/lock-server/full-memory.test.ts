import { describe, expect, it } from 'vitest';
import { pause } from '../../../src/util/clock.ts';
import { onNextTick } from '../../../src/util/soon.ts';
import type { ClientListStore } from '../../../src/lock-server/server/admission.ts';
import { MemoryBudget } from '../../../src/lock-server/server/memory-budget.ts';
import { LockServerHost } from '../../../src/lock-server/server/partition-host.ts';
import { PROTOCOL } from '../../../src/lock-server/server/messages.ts';
import { VirtualHost as Machine } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

const LIMITS = { connections: 3, ofClient: 10, ofLock: 10, ofPartition: 10 };

class TestHost {
  readonly time = new VirtualTime();
  /** How many times the server has read a session Lease to authenticate a client. */
  reads = 0;
  maxConcurrentReads = 0;
  readonly host: LockServerHost;
  #reading = 0;

  constructor(limits = LIMITS, memory = new MemoryBudget()) {
    const clock = new Machine(this.time);
    this.host = new LockServerHost({
      clock,
      limits,
      memory,
      ttl: 12_500,
      isAuthentic: async () => {
        this.reads += 1;
        this.#reading += 1;
        this.maxConcurrentReads = Math.max(this.maxConcurrentReads, this.#reading);
        await pause(clock, 10);
        this.#reading -= 1;
        return true;
      },
      watchForDeath: () => () => undefined,
      handleQuery: () => 'answered',
    });
  }

  connect() {
    const heard: unknown[][] = [];
    const connection = {
      heard,
      isOpen: true,
      say: (...messages: readonly unknown[][]): void =>
        listener.received(messages.map((it) => `${JSON.stringify(it)}\n`).join('')),
      kinds: () => heard.map(([kind]) => kind),
    };
    const close = (): void => void (connection.isOpen = false);
    const listener = this.host.accept({
      write: (text) => {
        for (const line of text.trim().split('\n')) heard.push(JSON.parse(line) as unknown[]);
      },
      backlog: 0,
      pause: () => undefined,
      resume: () => undefined,
      end: close,
      destroy: close,
    });
    return connection;
  }

  serve(isValid: () => boolean, list?: ClientListStore): void {
    const served = { number: 3, epoch: 7, isValid, ...(list ? { list } : {}) };
    this.host.served.begin(served, new Map(), 0, () => undefined);
  }
}

function hi(session: string, connection = 1): unknown[] {
  return ['hi', PROTOCOL, session, 'uid', 'secret', connection];
}

describe('a lock server whose locks fill its memory', () => {
  const request = (id: number): unknown[] => [
    id,
    `order-${id}`,
    'exclusive',
    1,
    1,
    JSON.stringify({ note: 'x'.repeat(2_000) }),
  ];

  /**
   * Starts a lock server with 16 MiB of memory for locks. Then sends more lock requests than fit into that memory. Each
   * request takes about 5.3 KB.
   */
  async function fill() {
    const limits = { connections: 100, ofClient: 5_000, ofLock: 10, ofPartition: 5_000 };
    const server = new TestHost(limits, new MemoryBudget(144 * 2 ** 20));
    server.serve(() => true);
    const client = server.connect();
    client.say(hi('a'));
    await server.time.advance(100);
    client.say(['hello', 3, 7, [], [], true]);
    for (let id = 1; id <= 4_000; id += 1) client.say(['get', 3, ...request(id)]);
    await server.time.advance(100);
    return { server, client };
  }

  it('rejects further requests until locks are released', async () => {
    const { server, client } = await fill();
    expect(server.host.stats.entries).toBeGreaterThan(2_900);
    expect(server.host.stats.entries).toBeLessThan(3_100);
    expect(client.heard.at(-1)).toEqual([
      'no',
      3,
      4_000,
      'SERVER_LIMIT',
      expect.stringContaining('memory'),
    ]);
    client.say(['free', 3, 1], ['free', 3, 2], ['get', 3, ...request(4_001)]);
    await server.time.advance(100);
    expect(client.kinds().at(-1)).toBe('got');
  });

  it('lets a holder reconnect, but rejects other new connections even below the connection limit', async () => {
    const { server } = await fill();
    const { entries } = server.host.stats;
    const again = server.connect();
    again.say(hi('a', 2));
    await server.time.advance(100);
    expect(again.kinds()).toContain('welcome');
    for (let count = 0; count < 50; count += 1) server.connect();
    expect(server.host.stats.connections).toBeLessThan(20);
    expect(server.host.stats.entries).toBe(entries);
    expect(again.isOpen).toBe(true);
  });
});

describe('connection handling in a lock server', () => {
  it('idle unauthenticated connections cannot exhaust the connection limit', async () => {
    const server = new TestHost();
    const silent = [1, 2, 3, 4].map(() => server.connect());
    const client = server.connect();
    client.say(hi('a'));
    await server.time.advance(1_000);
    expect(client.kinds()).toEqual(['welcome']);
    // Put a partition into recovery, in which the server waits for clients to report their locks. Idle connections must
    // time out in that state too.
    server.host.served.begin(
      { number: 3, epoch: 7, isValid: () => true },
      undefined,
      60_000,
      () => undefined,
    );
    await server.time.advance(8_000);
    expect(silent.filter(({ isOpen }) => isOpen)).toEqual([]);
  });

  it("authenticates each connection with one read of the client's session Lease, and limits concurrent reads", async () => {
    const server = new TestHost({ ...LIMITS, connections: 100 });
    const clients = Array.from({ length: 50 }, () => server.connect());
    for (const [n, client] of clients.entries()) client.say(hi(`a-${n}`));
    const flood = server.connect();
    flood.say(...Array.from({ length: 400 }, (_, n) => hi('b', n)));
    expect(flood.isOpen).toBe(false);
    await server.time.advance(1_000);
    expect(clients.every((client) => client.kinds().includes('welcome'))).toBe(true);
    expect(server.reads).toBe(50);
    expect(server.maxConcurrentReads).toBeLessThan(16);
  });

  it('ignores messages on a connection that the client has replaced', async () => {
    const server = new TestHost();
    server.serve(() => true);
    const [first, second, other] = [server.connect(), server.connect(), server.connect()];
    for (const [connection, session, number] of [
      [first, 'a', 1],
      [second, 'a', 2],
      [other, 'b', 1],
    ] as const) {
      connection.say(hi(session, number));
      await server.time.advance(1_000);
      connection.say(['hello', 3, 7, [], [], true]);
    }
    second.say(['get', 3, 1, 'order-17', 'exclusive', 1, 1, null]);
    // A `hello` message lists all locks that the client holds. This delayed `hello` on the old connection lists no
    // locks. If the server accepted the message, the server would free the client's lock.
    first.say(['hello', 3, 7, [], [], true]);
    other.say(['get', 3, 1, 'order-17', 'exclusive', 1, 1, null]);
    await new Promise<void>((resolve) => onNextTick(resolve));
    expect(second.kinds()).toContain('got');
    expect(other.kinds()).toContain('queued');
  });

  it('ignores a `hello` message with an old partition epoch, and also ignores the requests that follow', async () => {
    const server = new TestHost();
    server.serve(() => true);
    const client = server.connect();
    client.say(hi('a'));
    await server.time.advance(100);
    client.say(['hello', 3, 6, [], [], true], ['get', 3, 1, 'order-17', 'exclusive', 1, 1, null]);
    await new Promise<void>((resolve) => onNextTick(resolve));
    expect(client.kinds()).toEqual(['welcome', 'owns']);
  });

  it('keeps serving other clients while one client sends 200 admin queries at once', async () => {
    const server = new TestHost();
    const [admin, client] = [server.connect(), server.connect()];
    admin.say(hi('a'));
    client.say(hi('b'));
    await server.time.advance(1_000);
    admin.say(...Array.from({ length: 200 }, (_, n) => ['question', n, { what: 'list' }]));
    client.say(['beat', 1]);
    await new Promise<void>((resolve) => onNextTick(resolve));
    expect(client.kinds()).toContain('beat');
    expect(admin.kinds().filter((kind) => kind === 'answer')).toHaveLength(1);
    await server.time.advance(1_000);
    expect(admin.kinds().filter((kind) => kind === 'answer')).toHaveLength(200);
  });

  it("queues a new client's requests in order until the partition's Lease lists that client", async () => {
    const server = new TestHost();
    const lists: unknown[] = [];
    const write: ClientListStore['write'] = async (names) => {
      lists.push([...(names?.keys() ?? [])]);
      await new Promise<void>((resolve) => server.time.schedule(100, resolve));
      return true;
    };
    server.serve(() => true, { names: new Map(), write });
    const [first, second, known] = [server.connect(), server.connect(), server.connect()];
    for (const [connection, session] of [
      [first, 'a'],
      [second, 'b'],
      [known, 'known'],
    ] as const) {
      connection.say(hi(session));
      await server.time.advance(50);
      connection.say(['hello', 3, 7, [], [], true]);
    }
    const get = (id: number): unknown[] => ['get', 3, id, 'order-17', 'exclusive', 1, 1, null];
    known.say(get(1));
    await server.time.advance(150);
    first.say(get(1), ['free', 3, 1], get(2), ['beat', 1]);
    second.say(get(1));
    known.say(['free', 3, 1]);
    await server.time.advance(50);
    expect(first.kinds().slice(-2)).toEqual(['ok', 'beat']);
    expect(known.kinds().slice(-2)).toEqual(['got', 'freed']);
    await server.time.advance(100);
    expect(first.heard.slice(-3).map((it) => it.slice(0, 3))).toEqual([
      ['got', 3, 1],
      ['freed', 3, 1],
      ['got', 3, 2],
    ]);
    expect(second.kinds().at(-1)).toBe('queued');
    expect(lists).toEqual([['known'], ['known', 'a', 'b']]);
    second.say(['bye']);
    await server.time.advance(3_000);
    expect(lists).toHaveLength(3);
  });

  it('keeps connections open when the server loses a partition', async () => {
    const server = new TestHost();
    let isValid = true;
    server.serve(() => isValid);
    const client = server.connect();
    client.say(hi('a'));
    await server.time.advance(100);
    client.say(['hello', 3, 7, [], [], true], ['beat', 1]);
    await server.time.advance(100);
    isValid = false;
    client.say(['beat', 2]);
    await server.time.advance(100);
    expect(client.heard.filter(([kind]) => kind === 'beat')).toEqual([
      ['beat', 1, [[3, 7]]],
      ['beat', 2, []],
    ]);
    expect(client.isOpen).toBe(true);
    const next = server.connect();
    next.say(hi('b'));
    await server.time.advance(100);
    expect(next.kinds()).toEqual(['welcome']);
  });

  it('rejects new connections after shutdown', () => {
    const server = new TestHost();
    server.host.close();
    expect(server.connect()).toMatchObject({
      isOpen: false,
      heard: [['refused', 'the server is shutting down']],
    });
  });
});
