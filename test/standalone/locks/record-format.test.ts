import { describe, expect, it } from 'vitest';
import { attemptId, parseEntry } from '../../../src/protocol/entry.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { entry, lease, lock } from '../support/leases.ts';
import { failure } from '../support/diagnostics.ts';

describe('a holder or waiter entry of a lock', () => {
  it.each(['', 'yesterday', '2026-13-45'])(
    'with the invalid since=%s is parsed without a timestamp',
    (since) => {
      const text = `v=1 session=s uid=u ttl=2 mode=exclusive since=${since}`;
      expect(parseEntry('a-1', text)).toMatchObject({ session: 's', since: undefined, text });
    },
  );

  const good = 'v=1 session=s uid=u ttl=15 mode=exclusive';
  it.each([
    ['an empty text', ''],
    ['no version', 'session=s uid=u ttl=15 mode=exclusive'],
    ['version 0', good.replace('v=1', 'v=0')],
    ['a non-numeric version', good.replace('v=1', 'v=one')],
    ['no session', good.replace('session=s ', '')],
    ['an empty session', good.replace('session=s', 'session=')],
    ['no uid', good.replace('uid=u ', '')],
    ['no ttl', good.replace('ttl=15 ', '')],
    ['ttl 0', good.replace('ttl=15', 'ttl=0')],
    ['a negative ttl', good.replace('ttl=15', 'ttl=-1')],
    ['an absurd ttl', good.replace('ttl=15', 'ttl=99999999999')],
    ['no mode', good.replace(' mode=exclusive', '')],
    ['a duplicate key', `${good} uid=other`],
    ['a non-numeric seen', `${good} seen=x`],
    ['a non-numeric fence', `${good} fence=`],
    ['two spaces', good.replace(' ', '  ')],
    ['JSON', '{"v":1}'],
  ])('with %s cannot be parsed', (_, text) => {
    expect(parseEntry('0a-1', text)).toBeUndefined();
  });

  it.each(['', '0a', '0a-', '-1', '0A-1', '0a-1-2', '0a-x'])('cannot have the id %j', (id) => {
    expect(parseEntry(id, good)).toBeUndefined();
    expect(parseEntry(attemptId('0a', 1), good)).toBeDefined();
  });

  it('of a newer version is parsed even without the other required fields', () => {
    expect(parseEntry('0a-1', 'v=2 permits=3')).toMatchObject({ version: 2 });
  });
});

const SESSION = { 'leasehold.dev/role': 'session' };
const seen = (version: number): string => entry('s', { seen: version });

describe('parseRecord', () => {
  it.each([
    ['a Lease without role and entries', lease('x', {}, { holderIdentity: 'me' })],
    ['a session', lease('x', { labels: SESSION })],
    [
      'a session with an entry',
      lease('x', { labels: SESSION, annotations: { 'holder.leasehold.dev/0a-1': seen(1) } }),
    ],
    ['a lock with a strategy', lock('x', {}, { strategy: 'Oldest' })],
    ['an empty Lease', { metadata: { name: 'x' } }],
  ])('throws FOREIGN_LEASE for %s', (_, foreign) => {
    expect(() => parseRecord(foreign)).toThrow(failure('FOREIGN_LEASE'));
  });

  it('accepts a lock that has lost its label, and a lock without entries', () => {
    const unlabelled = lease('x', { annotations: { 'queue.leasehold.dev/0a-1': seen(1) } });
    expect(parseRecord(unlabelled).queue).toHaveLength(1);
    expect(parseRecord(lease('x', { labels: { 'leasehold.dev/role': 'lock' } }))).toMatchObject({
      holders: [],
      queue: [],
    });
  });

  it('sorts waiters numerically by the resourceVersion in their `seen` field, and then by id', () => {
    const record = parseRecord(
      lock('x', {
        'queue/0a-1': seen(10),
        'queue/0b-1': seen(9),
        'queue/0d-1': seen(9),
        'queue/0c-1': seen(100),
      }),
    );
    expect(record.queue.map(({ id }) => id)).toEqual(['0b-1', '0d-1', '0a-1', '0c-1']);
  });
});
