// @module-tag long
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { checkLeases } from '../../../src/admin/commands/doctor/check-leases.ts';
import { checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { commandText } from '../../../src/cli-runtime/output/command-line.ts';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import {
  causeText,
  needsAttention,
  remedyText,
  type Problem,
} from '../../../src/diagnosis/problem.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { cachedLock } from '../../../src/operator/cache/lock-store.ts';
import { StuckQueues } from '../../../src/operator/cache/stuck-queues.ts';
import { readStuckCause } from '../../../src/operator/controllers/lock-events/stuck-cause.ts';
import { PERMITS_ANNOTATION, VOID_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { settle } from '../../../src/protocol/settle.ts';
import { LeaseStore } from '../sim/world/store.ts';
import { AT, ago, described, entry, lock, session, snapshotOf } from '../support/leases.ts';
import { must } from '../support/world/helpers.ts';
import { forAll } from './budget.ts';

const mostly = <T>(usual: T, ...others: T[]) =>
  fc.constantFrom(...others.flatMap((other) => [usual, usual, other]));

const party = fc.record({
  state: mostly('live', 'silent', 'overdue', 'revoked', 'abandoned', 'missing'),
  fields: fc.constantFrom<Record<string, string | number>>(
    {},
    { mode: 'shared' },
    { mode: 'permit', of: 3, weight: 1 },
    { mode: 'permit', of: 3, weight: 2 },
    { mode: 'future' },
    { v: 2 },
  ),
});

/** Any record, also one that the protocol cannot produce. The TTL is 15 s, so a queue stalls after 300 s. */
const anyLock = fc
  .record({
    holders: fc.array(party, { maxLength: 2 }),
    queue: fc.array(party, { minLength: 1, maxLength: 3 }),
    seconds: fc.constantFrom(12, 31, 100, 300, 301, 4_000),
    limit: mostly(undefined, 0, 1),
    garbled: mostly(undefined, undefined, 'holder', 'queue'),
  })
  .map((drawn) => {
    const { holders, queue, seconds, limit, garbled } = drawn;
    const annotations: Record<string, string> = {};
    if (garbled) annotations[`${garbled}/ff-1`] = '?';
    if (limit !== undefined) annotations[PERMITS_ANNOTATION] = `limit=${limit} stated=3`;
    const sessions = [...holders, ...queue].flatMap(({ state, fields }, index): Lease[] => {
      const [name, id] = [`p${index}-0${index}`, `0${index}-1`];
      const role = index < holders.length ? 'holder' : 'queue';
      annotations[`${role}/${id}`] = entry(name, {
        ...fields,
        seen: index + 1,
        since: ago(seconds),
      });
      if (state === 'missing') return [];
      const renewed = state === 'silent' ? 10 : state === 'overdue' ? 90 : 1;
      const metadata = state === 'abandoned' ? { annotations: { [VOID_ANNOTATION]: id } } : {};
      return [session(name, renewed, metadata, state === 'revoked' ? { holderIdentity: '' } : {})];
    });
    return { ...drawn, lease: lock('x', annotations), sessions };
  });

function diagnose(lease: Lease, sessions: readonly Lease[]) {
  const snapshot = snapshotOf(lease, ...sessions);
  return {
    snapshot,
    problems: new Diagnosis(snapshot).ofLock(must(snapshot.lockNamed('ns', 'x'))),
  };
}

it('every waiter is behind working holders, or a problem says why not', async () => {
  const kinds = new Set<string>();
  await forAll(3_000, [anyLock], ({ holders, queue, seconds, garbled, lease, sessions }) => {
    const problems = diagnose(lease, sessions).problems.filter(
      ({ kind }) => kind !== 'waiter-unreadable',
    );
    for (const { kind } of problems) kinds.add(kind);
    expect(problems).not.toEqual([]);
    if (queue[0]?.state !== 'live') return;
    if (seconds > 300) expect(problems.some(needsAttention)).toBe(true);
    const isGrantDue = settle(parseRecord(lease), () => false).action === 'write';
    const isWorking =
      holders.length > 0 && garbled !== 'holder' && holders.every(({ state }) => state === 'live');
    if (isWorking && !isGrantDue) {
      expect(['held-long', 'lock-paused', 'too-few-permits', 'lower-limit']).toContain(
        problems[0]?.kind,
      );
      return;
    }
    expect(problems.map(({ kind }) => kind)).not.toContain('held-long');
    if (seconds <= 30) return;
    const endsSoon = ({ until = Infinity }: Problem): boolean => Math.abs(until - AT) <= 30_000;
    expect(problems.some((problem) => needsAttention(problem) || endsSoon(problem))).toBe(true);
  });
  expect(kinds.size).toBe(12);
});

it('doctor, describe and the dashboard show the same severity and remedy', async () => {
  await forAll(1_000, [anyLock], ({ lease, sessions }) => {
    const { snapshot, problems } = diagnose(lease, sessions);
    const problem = must(problems[0]);
    const lines = described(snapshot);
    expect(lines).toContain(`  Cause: ${causeText(problem, AT)}.`);
    for (const { command } of problem.remedy) {
      if (command) expect(lines).toContain(`  ${commandText(command)}`);
    }
    const findings = [...checkLeases(snapshot), ...checkStuck(snapshot)].filter(
      ({ check, level }) => check !== 'sessions' && (level === 'warning' || level === 'bad'),
    );
    const listed = findProblems(snapshot, EMPTY_POD_CONTEXT).filter(({ kind }) => kind === 'lock');
    if (problem.severity === 'info') {
      expect([...findings, ...listed]).toEqual([]);
      return;
    }
    const remedy = remedyText(problem.remedy, commandText);
    expect(findings).toContainEqual(expect.objectContaining({ level: problem.severity, remedy }));
    expect(listed).toMatchObject([{ tone: problem.severity === 'bad' ? 'bad' : 'warn', remedy }]);
  });
});

it('the operator reports a stuck queue after the same time, with the same cause and remedy', async () => {
  const empty = new LeaseStore(() => AT);
  await forAll(1_000, [anyLock], async ({ lease, sessions, seconds }) => {
    let now = 0;
    const queues = new StuckQueues(
      { now: () => now, wall: () => AT, schedule: () => () => undefined },
      20,
    );
    queues.changed(undefined, cachedLock(lease));
    now = seconds * 1_000;
    const [stuck] = queues.all();
    const problem = must(
      diagnose(lease, sessions).problems.find(({ kind }) => kind !== 'waiter-unreadable'),
    );
    if (problem.kind === 'held-long') expect(stuck !== undefined).toBe(needsAttention(problem));
    if (!stuck) return;
    const get = (name: string) => {
      const body = [lease, ...sessions].find(({ metadata }) => metadata.name === name);
      return Promise.resolve(
        body ? ({ kind: 'done', body, serverTime: AT } as const) : empty.get(name),
      );
    };
    expect(await readStuckCause(stuck, get, AT)).toMatchObject({
      problem: problem.kind,
      cause: causeText(problem, AT),
      remedy:
        problem.kind === 'holder-unreadable'
          ? 'leasehold describe x -n ns'
          : remedyText(problem.remedy, commandText),
    });
  });
});
