import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatAddress, parseAddress } from '../../../src/lock-server/server/address.ts';
import { formatClients, parseClients } from '../../../src/lock-server/server/recovery-state.ts';
import { forAll } from '../fuzz/budget.ts';

/** Returns the client names and lock hashes in a formatted client list. */
function namedIn(text: string): Set<string> {
  return new Set(text.split(/[:,.]/).map((name) => name.replace(/^0+(?=.)/, '')));
}

describe('the address of a lock server', () => {
  it.each([
    ['10.0.0.7', '10.0.0.7', undefined],
    ['10.0.0.7:30718', '10.0.0.7', 30_718],
    ['fd00::7', 'fd00::7', undefined],
    ['[fd00::7]', 'fd00::7', undefined],
    ['[fd00::7]:30718', 'fd00::7', 30_718],
    ['orders-0.orders.billing.svc.cluster.local.', undefined, undefined],
    ['orders-0:7118', 'orders-0', 7_118],
  ])('accepts %s', (text, host = text, port) => {
    expect(parseAddress(text)).toEqual({ host, port });
  });

  it.each([
    '',
    ' ',
    ':7118',
    '10.0.0.7:',
    '10.0.0.7:0',
    '10.0.0.7:65536',
    '10.0.0.7:http',
    '10.0.0',
    '10.0.0.7:7118:7118',
    '[10.0.0.7]',
    '[[fd00::7]]:7118',
    '[host:7118]:7118',
    '[fd00::7',
    '10.0.0.7,fd00::7',
    'https://orders-0:7118',
    'orders_0..',
    '-a',
    'a b',
    '0x7f.1',
    '1',
  ])('rejects %j', (text) => {
    expect(parseAddress(text)).toBeUndefined();
  });

  it('survives formatting and parsing, and always parses to a valid host and port', async () => {
    const host = fc.oneof(
      fc.ipV4(),
      fc.ipV6(),
      fc.domain().filter((name) => name.length < 180),
    );
    await forAll(100, [host, fc.integer({ min: 1, max: 65_535 })], (name, port) => {
      expect(parseAddress(formatAddress({ host: name, port }))).toEqual({ host: name, port });
    });
    const pieces = fc.constantFrom(
      '[',
      ']',
      ':',
      '.',
      '::',
      '7',
      '65535',
      'fd00',
      'a',
      '-',
      '%',
      ' ',
    );
    await forAll(5_000, [fc.array(pieces, { maxLength: 8 })], (texts) => {
      const read = parseAddress(texts.join(''));
      if (!read) return;
      const { host: name, port = 1 } = read;
      expect(name).not.toBe('');
      expect(port >= 1 && port <= 65_535).toBe(true);
      expect(parseAddress(formatAddress({ host: name, port }))).toEqual({ host: name, port });
    });
  });
});

describe('the client list in the Lease of a partition', { tags: 'long' }, () => {
  const hashes = fc.option(fc.uniqueArray(fc.nat(9_999), { minLength: 1, maxLength: 3 }), {
    nil: undefined,
  });
  const left = fc.record({ held: hashes, waited: hashes });
  const clients = fc.dictionary(fc.stringMatching(/^[a-z][a-z0-9-]{0,5}$/), left, { maxKeys: 4 });

  it('given one corrupted character, is either rejected or parsed completely', async () => {
    await forAll(
      5_000,
      [clients, fc.nat(), fc.constantFrom('', ':', ',', '.', '*', ' ', '!', 'A')],
      (all, at, put) => {
        const sets = Object.entries(all).map(([name, { held, waited }]) => {
          const of = (list: number[] | undefined) => list && new Set(list);
          return [name, { held: of(held), waited: of(waited) }] as const;
        });
        const text = formatClients(new Map(sets)) ?? '';
        expect(parseClients(text)).toEqual(new Map(sets));
        const place = at % (text.length + 1);
        const damaged = text.slice(0, place) + put + text.slice(place + 1);
        const read = parseClients(damaged);
        // If the corrupted text still parses, the result must contain every client and lock that the text names.
        if (read) expect(namedIn(formatClients(read) ?? '')).toEqual(namedIn(damaged));
      },
    );
  });
});
