import type { Texts } from './pods.ts';

const NOT_NUMBERS = ['', ' ', '0', '-1', '+1', '01', '1.5', '1e3', '0x10', '٣', ' 3', '3 ', '3\n'];

/** Values of each annotation, without its prefix. The limits are tested from both sides. */
const VALUES = {
  permits: {
    valid: ['1', '3', '999999', '1000000'],
    invalid: [...NOT_NUMBERS, 'three', '1000001', '10000000', '9'.repeat(30)],
  },
  mode: { valid: ['read', 'write'], invalid: ['', 'Read', 'shared', 'read\n', '"read"'] },
  until: {
    valid: ['ready', 'end'],
    invalid: [
      '',
      'Ready',
      'ready ',
      'true',
      'exited',
      'exited:',
      'exited:Main',
      'exited: main',
      'exited:other',
      'exited:main',
    ],
  },
  'at-most': {
    valid: [
      '1s',
      '90s',
      '10m',
      '2h',
      '2147483s',
      '35791m',
      '596h',
      '1h30m',
      '1h05m0s',
      '596h31m23s',
    ],
    invalid: [
      ...NOT_NUMBERS.map((count) => `${count}s`),
      ...['', '10', '500ms', '1d', '30m1h', '0h30m', '1h30', '596h31m24s', '10M', '10m\n'],
      ...['2147484s', '35792m', '597h', '9999999h', `${'9'.repeat(30)}s`],
    ],
  },
  'lock-namespace': {
    valid: ['backups', '0', 'a-b', 'a'.repeat(63)],
    invalid: ['', 'Backups', '-a', 'a-', 'a.b', 'a/b', 'backups\n', 'a'.repeat(64)],
  },
};

function each(kind: 'valid' | 'invalid'): Texts[] {
  return Object.entries(VALUES).flatMap(([name, values]) =>
    values[kind].map((value) => ({ [name]: value })),
  );
}

export function prefixed(options: Texts): Texts {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [`leasehold.dev/${name}`, value]),
  );
}

/** Annotations that both the operator and the admission policy must accept. */
export const VALID_OPTIONS = [
  ...each('valid'),
  {},
  { unknown: 'anything' },
  { permits: '3', until: 'ready', 'at-most': '10m' },
  { mode: 'read', until: 'ready', 'at-most': '10m' },
].map(prefixed);

/** Annotations that both must reject. */
export const INVALID_OPTIONS = [
  ...each('invalid'),
  { permits: '3', mode: 'read' },
  { permits: '3', mode: 'write' },
  { permits: '3', mode: 'shared' },
  { permits: '0', until: 'never' },
].map(prefixed);

/** The same for the annotations that only the Pods of a Job may have. */
export const VALID_JOB_OPTIONS = [
  ...['0s', ...VALUES['at-most'].valid].map((value) => ({ 'max-wait': value })),
  { scope: 'pod', 'at-most': '1m' },
  { scope: 'job', until: 'end', mode: 'read' },
  { scope: 'job', permits: '3', 'max-wait': '1m', 'on-timeout': 'skip' },
  { 'max-wait': '1m', 'on-timeout': 'fail', 'at-most': '1m' },
].map(prefixed);

export const INVALID_JOB_OPTIONS = [
  ...['0', '0m', ...VALUES['at-most'].invalid]
    .filter((value) => value !== '0s')
    .map((value) => ({ 'max-wait': value })),
  ...['', 'Job', 'cronjob'].map((scope) => ({ scope })),
  ...['', 'Skip'].map((value) => ({ 'max-wait': '1m', 'on-timeout': value })),
  { 'on-timeout': 'skip' },
  { scope: 'job', until: 'ready' },
  { scope: 'job', 'at-most': '1m' },
  { scope: 'all', permits: '0' },
].map(prefixed);
