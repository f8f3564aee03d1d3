import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { changeLine } from '../../../src/admin/commands/watch/change-line.ts';
import { description } from '../../../src/admin/commands/describe/description.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { hangingLines } from '../../../src/cli-runtime/output/wrapped.ts';
import { widthOf } from '../../../src/cli-runtime/output/width.ts';
import type { Change, LockView, View } from '../../../src/inspect/views.ts';
import { must } from '../support/world/helpers.ts';
import { forAll } from '../fuzz/budget.ts';
import {
  AT,
  ago,
  entry,
  lock as lockLease,
  session,
  snapshotOf,
  views,
} from '../support/leases.ts';

const [ONE, OTHER] = ['billing-7c9d8f6b5-x2kq4-1f9a3c21', 'billing-7c9d8f6b5-9pl2c-5e0c44aa'];

const granted: Change = {
  kind: 'Change',
  time: '2026-11-21T09:30:13.000Z',
  type: 'granted',
  namespace: 'billing',
  name: 'invoices',
  lease: 'invoices',
  attempt: '5e0c44aa-1',
  session: OTHER,
  process: OTHER.slice(0, -9),
  from: ONE,
  podLock: null,
  fromPods: null,
  fencingToken: null,
  position: null,
  waitedSeconds: 0.459,
  heldSeconds: null,
  mode: 'exclusive',
  permits: null,
  metadata: null,
  reason: null,
};

describe('widthOf', () => {
  it.each([
    ['ASCII', 'invoices', 8],
    ['a shortened name', 'bill…3c21', 9],
    ['a combining accent', 'cafe\u0301', 4],
    ['Cyrillic', 'счета', 5],
    ['Arabic with vowel marks', 'قُفْل', 3],
    ['Devanagari', 'ताला', 4],
    ['Thai', 'ล็อก', 3],
    ['Japanese', '請求書-1', 8],
    ['decomposed Hangul', '잠금'.normalize('NFD'), 4],
    ['a flag and a joined emoji', '🇩🇪👩\u200d🔬', 4],
  ])('counts the columns of %s', (_, text, columns) => {
    expect(widthOf(text)).toBe(columns);
  });
});

describe('a line of leasehold watch', () => {
  const line = (change: Change, width?: number, namespaces = false): string =>
    changeLine(change, { namespaces }, width).slice('hh:mm:ss.mmm  '.length);

  it('shows names in full if the line fits the terminal, or if the output is not a terminal', () => {
    const whole = `granted           invoices              ${ONE} -> ${OTHER}, after 459ms`;
    expect(line(granted)).toBe(whole);
    expect(line(granted, 200)).toBe(whole);
    expect(line({ ...granted, type: 'released', session: 'a', heldSeconds: 1 }, 80)).toBe(
      'released          invoices              a, for 1.0s',
    );
  });

  it('shortens the longest names in the middle if the line is wider than the terminal', () => {
    expect(line(granted, 80)).toBe(
      'granted           invoices   bill…3c21 -> bill…44aa, after 459ms',
    );
    expect(line(granted, 100)).toBe(
      'granted           invoices          billin…-1f9a3c21 -> billin…-5e0c44aa, after 459ms',
    );
    expect(line(granted, 80, true)).toMatch(
      /^granted {11}bi.*….*es {2}bi.*….*21 -> bi.*….*aa, after 459ms$/,
    );
  });

  it('omits explanatory words if the line is wider than the terminal', () => {
    const overdue = { ...granted, type: 'session-overdue', name: OTHER } as const;
    expect(line(overdue, 80)).toMatch(/^session-overdue {3}bill.*….*44aa {2}process bill.*….*l2c$/);
    expect(line(overdue)).toBe(
      `session-overdue   ${OTHER}  process ${OTHER.slice(0, -9)} has not renewed for its ttl`,
    );
    const reason = `in favour of ${ONE}`;
    const asked = { ...granted, type: 'resign-requested', session: null, reason } as const;
    expect(line(asked, 80)).toMatch(
      /^resign-requested {2}invoices +bill.*….*l2c in favour of bill.*….*21$/,
    );
    expect(line(asked)).toMatch(
      / was asked to resign in favour of billing-7c9d8f6b5-x2kq4-1f9a3c21$/,
    );
  });

  it('is never wider than a terminal of 80 columns, whatever the names', async () => {
    const name = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 70 });
    const type = fc.constantFrom('granted', 'lost', 'session-overdue', 'leader-overdue');
    await forAll(100, [name, name, name, type], (lock, session, from, told) => {
      const reason = 'session revoked';
      const some: Change = { ...granted, type: told, name: lock, session, from, reason };
      expect(widthOf(changeLine(some, { namespaces: true }, 80))).toBeLessThanOrEqual(80);
    });
  });
});

describe('the output of leasehold describe', () => {
  const namespace = 'billing-of-the-european-tenants';
  const all = [
    lockLease('invoices', {
      'holder/1f9a3c21-1': entry(ONE, { since: ago(73) }),
      'queue/5e0c44aa-1': entry(OTHER, { seen: 1, since: ago(5) }),
    }),
    session(ONE, 27),
    session(OTHER, 27),
  ].map((one) => ({ ...one, metadata: { ...one.metadata, namespace } }));
  const [waitedFor] = views(...all) as [LockView];
  const waiter = must(waitedFor.queue[0]);
  const snapshot = snapshotOf(...all);
  const problems = new Diagnosis(snapshot).of(must(snapshot.facts[0]));
  const lock = { ...waitedFor, queue: [] };
  const event = {
    time: '2026-11-21T09:30:01Z',
    type: 'Normal',
    reason: 'Lost',
    message: `lost lock invoices: the session of ${ONE} was revoked; nobody waits for it`,
    count: 1,
    source: 'leasehold',
  };
  const lines = (view: View, width?: number): string[] => [
    ...description(view, { nodes: new Map(), events: [event], at: AT, problems }, width),
  ];
  const after = (head: RegExp, all: string[]): string[] =>
    all.slice(all.findIndex((line) => head.test(line)) + 1);

  it('wraps advice text at the terminal width, but never wraps a suggested command', () => {
    const command = `  leasehold revoke ${ONE} -n billing-of-the-european-tenants`;
    expect(widthOf(command)).toBeGreaterThan(80);
    expect(after(/^What to do/, lines(lock, 60))).toEqual([
      '  Cause: billing-7c9d8f6b5-x2kq4 holds lock invoices, and',
      '  has probably ended: it last renewed 27s ago; nobody is',
      '  waiting.',
      '  No action is needed, because the lock is freed',
      '  automatically when a process next waits for it.',
      '  Optionally, if the process has exited, revoke its session:',
      command,
    ]);
    const [first, ...rest] = after(/^What to do/, lines(lock));
    expect(widthOf(first ?? '')).toBeGreaterThan(60);
    expect(rest).toHaveLength(3);
  });

  it('wraps Event messages', () => {
    expect(after(/^Events/, lines(lock, 80)).slice(0, 3)).toEqual([
      '  12s    Lost: lost lock invoices: the session of',
      `         ${ONE} was revoked; nobody waits for it`,
      '',
    ]);
    expect(after(/^Events/, lines(lock))[0]).toBe(`  12s    Lost: ${event.message}`);
  });

  it('prints notes about a waiter below its row in a terminal, and in an extra column when piped', () => {
    const noted = { ...waiter, void: true, challenged: true, formatVersion: 2 };
    const view = { ...lock, queue: [noted, waiter] };
    expect(after(/^ {2}# /, lines(view, 80)).slice(0, 5)).toEqual([
      `  1  ${OTHER}  5s      overdue  -12s      5e0c44aa-1`,
      '     void: its process has abandoned this lock request',
      '     challenged: a waiter asks whether this lock request is still active',
      '     written by a newer leasehold (format 2), so this version never edits it',
      `  2  ${OTHER}  5s      overdue  -12s      5e0c44aa-1`,
    ]);
    expect(lines(view).find((line) => line.startsWith('  1 '))).toMatch(/5e0c44aa-1 {2}void: .*; /);
    const wide = lines(view, 80).filter((line) => widthOf(line) > 80);
    expect(wide.filter((line) => !line.startsWith('  leasehold '))).toEqual([]);
  });
});

it('hangingLines aligns continuation lines with the text after the prefix', () => {
  expect(hangingLines('  a: ', 'one two three', 12)).toEqual(['  a: one two', '     three']);
  expect(hangingLines('  a: ', 'one two three', undefined)).toEqual(['  a: one two three']);
});
