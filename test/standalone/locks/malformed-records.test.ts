import { describe, expect, it } from 'vitest';
import { parseEntry } from '../../../src/protocol/entry.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { STATE_ANNOTATION, ROLE_LABEL, TIMING_ANNOTATION } from '../../../src/protocol/lease.ts';
import { metadataOf } from '../../../src/protocol/metadata.ts';
import { parseResizing } from '../../../src/protocol/permits.ts';
import { podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import { LOCK_LABEL, parseRequest } from '../../../src/protocol/pod-lock/request.ts';
import { timingOf, withTiming } from '../../../src/protocol/renewal-timing.ts';
import { parseState } from '../../../src/protocol/state.ts';
import { must } from '../support/world/helpers.ts';

const entry = (pairs: string) => parseEntry('0a1b2c3d-1', `v=1 session=s uid=u ${pairs}`);

describe('an entry', () => {
  it.each([
    'ttl=2147483648 mode=exclusive',
    'ttl=15 mode=permit weight=3 of=2',
    'ttl=15 mode=permit weight=x of=2',
    'ttl=15 mode=permit',
  ])('with %s is unreadable', (pairs) => {
    expect(entry(pairs)).toBeUndefined();
  });

  it('in mode permit without a weight takes one permit', () => {
    expect(entry('ttl=15 mode=permit of=2')).toMatchObject({ weight: 1, of: 2 });
  });

  it('of a newer version stays readable with permits that this version rejects', () => {
    expect(parseEntry('0a1b2c3d-1', 'v=2 mode=permit of=all')).toMatchObject({ of: undefined });
  });

  it.each(['null', '7'])('has empty metadata if its data is %s', (data) => {
    expect(metadataOf(must(entry(`ttl=15 mode=exclusive data=${data}`)))).toEqual({});
  });

  it.each([
    ['pod=p name=shop/worker', 'worker'],
    ['pod=p name=worker', undefined],
    ['pod=p', undefined],
  ])('with %s names the Pod %s', (pairs, name) => {
    expect(podOfEntry(must(entry(`ttl=15 mode=exclusive ${pairs}`)))?.name).toBe(name);
  });
});

it('ignores a limit of permits above the maximum', () => {
  expect(parseResizing('limit=9999999 stated=2')).toBeUndefined();
});

it('gives different Leases to names that differ only in half of a surrogate pair', () => {
  expect(leaseName('a\ud800').lease).not.toBe(leaseName('a\ud801').lease);
});

it.each(['writes=x', 'forgotten=99999999999999999999'])('rejects a state with %s', (pair) => {
  const annotations = { [STATE_ANNOTATION]: `v=1 kind=counter ${pair}` };
  const metadata = { name: 'visits', labels: { [ROLE_LABEL]: 'state' }, annotations };
  expect(() => parseState({ metadata })).toThrow('visits');
});

it.each([
  ['', {}, "set it to a lock's name"],
  ['x', { 'leasehold.dev/until': 'exited:typo' }, "name one of the Pod's containers"],
  ['x', { 'leasehold.dev/until': 'exited:main' }, 'set restartPolicy to Never or OnFailure'],
])('rejects the Pod lock %j with %j, and names the fix', (name, annotations, fix) => {
  const spec = { containers: [{ name: 'main' }], restartPolicy: 'Always' };
  expect(parseRequest('shop', { [LOCK_LABEL]: name }, annotations, spec)).toEqual({
    invalid: expect.stringContaining(fix) as string,
  });
});

describe('the timing of a Lease', () => {
  const timing = { renewEveryMs: 20_000, validForMs: 240_000 };
  const spec = { leaseDurationSeconds: 300, acquireTime: '2026-01-01T00:00:00.000000Z' };
  const lease = withTiming({ metadata: { name: 'x' }, spec }, timing);

  it('counts only in the term that stated it, because other libraries keep the annotation', () => {
    expect(timingOf(lease)).toEqual(timing);
    const acquireTime = '2026-01-01T00:10:00.000000Z';
    expect(timingOf({ ...lease, spec: { ...spec, acquireTime } })).toBeUndefined();
  });

  it.each([
    'garbled',
    JSON.stringify({ v: 2, ...timing, ...spec }),
    JSON.stringify({ v: 1, ...timing, ...spec, renewEveryMs: '20s' }),
  ])('is ignored if it is %s', (text) => {
    const metadata = { name: 'x', annotations: { [TIMING_ANNOTATION]: text } };
    expect(timingOf({ metadata, spec })).toBeUndefined();
  });
});
