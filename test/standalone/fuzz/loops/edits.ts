import type { Lease } from '../../../../src/protocol/lease.ts';

/** A place in all Leases of one role. */
export interface Field {
  readonly role: string;
  readonly section: 'spec' | 'labels' | 'annotations' | 'finalizers';
  /** Without the id of an attempt. `*` stands for all keys. */
  readonly key: string;
  /** A key inside the value, which is JSON or has the form `a=1 b=2`. */
  readonly part?: string;
}

export interface Edit extends Field {
  readonly value: string | number;
}

export const REMOVED = '(removed)';
/** Undoes the write's change of the field. */
export const PREVIOUS = '(previous)';
const TIMES = ['1970-01-01T00:00:00.000000Z', '2999-01-01T00:00:00.000000Z'];
const PARTS = /(\w+)(=|":"?)([^\s",}]*)/g;

type Section = Record<string, unknown>;

function roleOf({ metadata }: Lease): string {
  return metadata.labels?.['leasehold.dev/role'] ?? 'election';
}

function sectionOf(lease: Lease | undefined, name: 'spec' | 'labels' | 'annotations'): Section {
  return { ...(name === 'spec' ? lease?.spec : lease?.metadata[name]) };
}

function withoutId(key: string): string {
  return key.replace(/\/.*[0-9a-f]{8}.*/, '/');
}

export function* fieldsOf(lease: Lease): Generator<Field> {
  const role = roleOf(lease);
  yield { role, section: 'finalizers', key: '*' };
  for (const section of ['spec', 'labels', 'annotations'] as const) {
    yield { role, section, key: '*' };
    for (const [key, value] of Object.entries(sectionOf(lease, section))) {
      const field = { role, section, key: withoutId(key) };
      yield field;
      for (const [, part = ''] of String(value).matchAll(PARTS)) yield { ...field, part };
    }
  }
}

/** Returns odd values that the API server accepts for the field. */
export function valuesOf({ section, key, part }: Field): Edit['value'][] {
  if (section === 'finalizers') return ['example.com/backup'];
  if (part !== undefined) return [REMOVED, 'x', '0', '1', '-1', '9007199254740991', ...TIMES];
  if (key === '*') return [REMOVED, PREVIOUS];
  if (section !== 'spec' || key === 'holderIdentity') return [REMOVED, PREVIOUS, '', 'x', '0'];
  return [REMOVED, PREVIOUS, ...(key.endsWith('Time') ? TIMES : [1, 2 ** 31 - 1])];
}

export function edited(lease: Lease, previous: Lease | undefined, edit: Edit): Lease {
  const { role, section, value } = edit;
  const { metadata } = lease;
  if (roleOf(lease) !== role) return lease;
  if (section === 'finalizers')
    return { ...lease, metadata: { ...metadata, finalizers: [String(value)] } };
  const before = sectionOf(previous ?? lease, section);
  const written = sectionOf(lease, section);
  const entries = Object.keys({ ...before, ...written }).flatMap((key) => {
    const isEdited = edit.key === '*' || edit.key === withoutId(key);
    const next = isEdited ? editedValue(written[key], before[key], edit) : written[key];
    return next === undefined ? [] : [[key, next] as const];
  });
  const changed = { [section]: Object.fromEntries(entries) };
  return section === 'spec'
    ? { ...lease, ...changed }
    : { ...lease, metadata: { ...metadata, ...changed } };
}

function editedValue(written: unknown, before: unknown, { part, value }: Edit): unknown {
  if (value === PREVIOUS) return before;
  if (part === undefined) return value === REMOVED || written === undefined ? undefined : value;
  if (typeof written !== 'string') return written;
  return written.replace(PARTS, (whole, name: string, separator: string) => {
    if (name !== part) return whole;
    return value === REMOVED ? `other${whole}` : `${name}${separator}${value}`;
  });
}
