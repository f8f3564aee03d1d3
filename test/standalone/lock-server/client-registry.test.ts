import { describe, expect, it } from 'vitest';
import { formatClients, withAnyLock } from '../../../src/lock-server/server/recovery-state.ts';
import { ClientRegistry } from '../../../src/lock-server/server/client-registry.ts';

/** Returns a registry in which these clients are registered. */
function registryWith(...clients: readonly string[]): ClientRegistry {
  const registry = new ClientRegistry(new Map(), []);
  for (const client of clients) registry.add(client);
  write(registry);
  return registry;
}

function write(registry: ClientRegistry): readonly string[] | undefined {
  const names = registry.beginWrite();
  registry.written();
  return names && [...names.keys()];
}

function clientNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, n) => `client-${String(n).padStart(40, '0')}`);
}

describe('the client registry of a partition', () => {
  it('counts a client as registered during a write only if both the old and the new client list contain the client', () => {
    const registry = registryWith('leaves', 'stays');
    registry.forget('leaves');
    expect(registry.neededWrite).toBe('order');
    expect(registry.beginWrite()).toEqual(withAnyLock(['stays']));
    // The client `leaves` reconnects during a write that removes `leaves` from the client list. The API server may
    // already have stored that write, so the client does not count as registered.
    expect([registry.add('leaves'), registry.add('new'), registry.add('stays')]).toEqual([
      false,
      false,
      true,
    ]);
    registry.written();
    expect(registry.neededWrite).toBe('names');
    expect(write(registry)).toEqual(['stays', 'leaves', 'new']);
  });

  it('requires a new write of the client list before an idle client gets another lock', () => {
    const registry = registryWith('quiet', 'busy');
    const narrow = (locks: readonly number[]): boolean =>
      registry.markQuietClients(
        (client) => client === 'quiet',
        () => new Set(locks),
      );
    narrow([7, 8]);
    expect([registry.has('quiet'), registry.neededWrite]).toEqual([true, 'order']);
    expect(formatClients(registry.beginWrite() ?? new Map())).toBe('busy:*:*,quiet:7.8:');
    expect([registry.add('quiet'), registry.add('busy')]).toEqual([false, true]);
    registry.written();
    expect([registry.has('quiet'), registry.neededWrite]).toEqual([false, 'names']);
    // The client is active again and waits for the next write of the client list. So `narrow()` must not mark the
    // client as idle.
    narrow([7]);
    write(registry);
    expect([registry.has('quiet'), registry.neededWrite]).toEqual([true, undefined]);
    narrow([]);
    expect(formatClients(registry.beginWrite() ?? new Map())).toBe('busy:*:*,quiet::');
  });

  it('marks at most 10 clients as idle per check, and considers recently reactivated clients last', () => {
    const registry = registryWith(...clientNames(15));
    const quiet = (): readonly [wasHasty: boolean, clients: number] => {
      const wasHasty = registry.markQuietClients(
        () => true,
        () => new Set(),
      );
      const clients = registry.beginWrite() ?? new Map();
      registry.written();
      return [wasHasty, [...clients.values()].filter(({ held }) => held).length];
    };
    expect(quiet()).toEqual([false, 10]);
    for (const client of clientNames(7)) registry.add(client);
    write(registry);
    expect([quiet(), quiet()]).toEqual([
      [true, 13],
      [false, 15],
    ]);
  });

  it("accepts every client without a write while the partition's Lease has no client list", () => {
    const registry = new ClientRegistry(undefined, undefined);
    expect([registry.add('a'), registry.neededWrite]).toEqual([true, undefined]);
    registry.recovered((client) => client === 'a');
    expect([registry.neededWrite, registry.beginWrite()]).toEqual(['order', withAnyLock(['a'])]);
    expect([registry.has('a'), registry.add('b')]).toEqual([true, false]);
  });

  it("keeps the clients of the partition's previous owner in the list until the takeover is complete", () => {
    const registry = new ClientRegistry(withAnyLock(['present', 'missing']), [
      'present',
      'missing',
    ]);
    registry.add('new');
    expect(write(registry)).toEqual(['present', 'missing', 'new']);
    registry.recovered((client) => client !== 'missing');
    expect(write(registry)).toEqual(['present', 'new']);
  });

  it('removes an oversized client list from the Lease, and accepts every client until the number of clients has dropped', () => {
    const many = clientNames(3_700);
    const registry = registryWith(...many);
    expect(formatClients(withAnyLock(many))).toBeDefined();
    const more = clientNames(4_400).slice(3_700);
    expect(more.some((client) => registry.add(client))).toBe(false);
    expect(formatClients(withAnyLock([...many, ...more]))).toBeUndefined();
    expect([registry.neededWrite, registry.beginWrite()]).toEqual(['names', undefined]);
    // The write that removes the client list is not confirmed yet, so the partition's next owner may still read the old
    // list. Only the clients in the old list count as registered.
    expect([registry.has(many[0] ?? ''), registry.has(more[0] ?? '')]).toEqual([true, false]);
    registry.written();
    expect([registry.add('another'), registry.neededWrite]).toEqual([true, undefined]);
    for (const client of many.slice(0, 1_000)) registry.forget(client);
    expect(registry.neededWrite).toBeUndefined();
    for (const client of many.slice(1_000, 2_000)) registry.forget(client);
    expect(registry.neededWrite).toBe('order');
    expect(write(registry)).toHaveLength(2_401);
  });

  it("recreates a missing client list with the clients of the partition's previous owner included", () => {
    const registry = new ClientRegistry(undefined, ['missing']);
    expect([registry.add('new'), registry.neededWrite]).toEqual([true, 'order']);
    expect(write(registry)).toEqual(['missing', 'new']);
  });

  it('accepts every client and needs no more writes of the client list after open()', () => {
    const registry = registryWith('a');
    registry.add('b');
    registry.beginWrite();
    registry.open();
    expect([registry.has('b'), registry.add('c'), registry.neededWrite]).toEqual([
      true,
      true,
      undefined,
    ]);
  });
});
