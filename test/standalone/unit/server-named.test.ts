import { describe, expect, it } from 'vitest';
import { formatClients, withAnyLock } from '../../../src/lock-server/server/awaited.ts';
import { Named } from '../../../src/lock-server/server/named.ts';

/** Returns a registry in which these clients are registered. */
function naming(...clients: readonly string[]): Named {
  const named = new Named(new Map(), []);
  for (const client of clients) named.add(client);
  write(named);
  return named;
}

function write(named: Named): readonly string[] | undefined {
  const names = named.send();
  named.written();
  return names && [...names.keys()];
}

function crowd(count: number): readonly string[] {
  return Array.from({ length: count }, (_, n) => `client-${String(n).padStart(40, '0')}`);
}

describe('the client registry of a partition', () => {
  it('counts a client as registered only if it is on both the stored list and the list in flight', () => {
    const named = naming('leaves', 'stays');
    named.forget('leaves');
    expect(named.lacks).toBe('order');
    expect(named.send()).toEqual(withAnyLock(['stays']));
    // The removed client returns, but the list without it may already be stored.
    expect([named.add('leaves'), named.add('new'), named.add('stays')]).toEqual([
      false,
      false,
      true,
    ]);
    named.written();
    expect(named.lacks).toBe('names');
    expect(write(named)).toEqual(['stays', 'leaves', 'new']);
  });

  it('requires a quiet client to register again before it gets another lock', () => {
    const named = naming('quiet', 'busy');
    const narrow = (locks: readonly number[]): boolean =>
      named.narrow(
        (client) => client === 'quiet',
        () => new Set(locks),
      );
    narrow([7, 8]);
    expect([named.has('quiet'), named.lacks]).toEqual([true, 'order']);
    expect(formatClients(named.send() ?? new Map())).toBe('busy:*:*,quiet:7.8:');
    expect([named.add('quiet'), named.add('busy')]).toEqual([false, true]);
    named.written();
    expect([named.has('quiet'), named.lacks]).toEqual([false, 'names']);
    // A client that waits for its registration is not marked as quiet.
    narrow([7]);
    write(named);
    expect([named.has('quiet'), named.lacks]).toEqual([true, undefined]);
    narrow([]);
    expect(formatClients(named.send() ?? new Map())).toBe('busy:*:*,quiet::');
  });

  it('marks at most 10 clients as quiet per check, and reactivated clients last', () => {
    const named = naming(...crowd(15));
    const quiet = (): readonly [wasHasty: boolean, clients: number] => {
      const wasHasty = named.narrow(
        () => true,
        () => new Set(),
      );
      const clients = named.send() ?? new Map();
      named.written();
      return [wasHasty, [...clients.values()].filter(({ held }) => held).length];
    };
    expect(quiet()).toEqual([false, 10]);
    for (const client of crowd(7)) named.add(client);
    write(named);
    expect([quiet(), quiet()]).toEqual([
      [true, 13],
      [false, 15],
    ]);
  });

  it('admits every client while the Lease has no list', () => {
    const named = new Named(undefined, undefined);
    expect([named.add('a'), named.lacks]).toEqual([true, undefined]);
    named.recovered((client) => client === 'a');
    expect([named.lacks, named.send()]).toEqual(['order', withAnyLock(['a'])]);
    expect([named.has('a'), named.add('b')]).toEqual([true, false]);
  });

  it("keeps the previous owner's clients listed until the recovery ends", () => {
    const named = new Named(withAnyLock(['present', 'missing']), ['present', 'missing']);
    named.add('new');
    expect(write(named)).toEqual(['present', 'missing', 'new']);
    named.recovered((client) => client !== 'missing');
    expect(write(named)).toEqual(['present', 'new']);
  });

  it('removes a list that is too long, and admits every client until the list would be much shorter', () => {
    const many = crowd(3_700);
    const named = naming(...many);
    expect(formatClients(withAnyLock(many))).toBeDefined();
    const more = crowd(4_400).slice(3_700);
    expect(more.some((client) => named.add(client))).toBe(false);
    expect(formatClients(withAnyLock([...many, ...more]))).toBeUndefined();
    expect([named.lacks, named.send()]).toEqual(['names', undefined]);
    // The removal is not confirmed yet, so the next owner may still find the old list.
    expect([named.has(many[0] ?? ''), named.has(more[0] ?? '')]).toEqual([true, false]);
    named.written();
    expect([named.add('another'), named.lacks]).toEqual([true, undefined]);
    for (const client of many.slice(0, 1_000)) named.forget(client);
    expect(named.lacks).toBeUndefined();
    for (const client of many.slice(1_000, 2_000)) named.forget(client);
    expect(named.lacks).toBe('order');
    expect(write(named)).toHaveLength(2_401);
  });

  it("includes the previous owner's clients when it rewrites a missing list", () => {
    const named = new Named(undefined, ['missing']);
    expect([named.add('new'), named.lacks]).toEqual([true, 'order']);
    expect(write(named)).toEqual(['missing', 'new']);
  });

  it('admits every client once the owner has stopped writing the list', () => {
    const named = naming('a');
    named.add('b');
    named.send();
    named.open();
    expect([named.has('b'), named.add('c'), named.lacks]).toEqual([true, true, undefined]);
  });
});
