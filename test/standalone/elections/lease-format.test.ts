import { describe, expect, it } from 'vitest';
import {
  lastCandidacyAge,
  released,
  statedDuration,
  takenOver,
  transferTarget,
  withCandidacyAge,
  publishedIn,
  withPublished,
} from '../../../src/protocol/election-lease.ts';
import { type Lease, LAST_TERM_ANNOTATION } from '../../../src/protocol/lease.ts';
import { matchesCandidate, takeoverDelay } from '../../../src/primitives/election/campaign.ts';
import { entryWith } from '../support/leases.ts';
import { electionAnnotations } from '../support/notes-of.ts';
import { byPriority, candidateOf } from '../../../src/protocol/candidates.ts';
import { lastTerm } from '../../../src/protocol/last-term.ts';

const T0 = '2026-01-01T00:00:00.000000Z';
const T1 = '2026-01-01T00:00:05.000000Z';

/** A Lease as client-go writes it, with extra fields set by other programs. */
const held: Lease = {
  metadata: { name: 'x', uid: 'u', resourceVersion: '5', annotations: { note: 'kept' } },
  spec: {
    holderIdentity: 'a',
    leaseDurationSeconds: 15,
    acquireTime: T0,
    renewTime: T0,
    leaseTransitions: 4,
    preferredHolder: 'kept too',
  },
};

describe('an election Lease in the format of client-go', () => {
  it('increments leaseTransitions on a takeover, even if the Lease had no holder', () => {
    const expected = {
      holderIdentity: 'me',
      leaseDurationSeconds: 10,
      acquireTime: T1,
      renewTime: T1,
      leaseTransitions: 5,
      preferredHolder: 'kept too',
    };
    expect(takenOver(held, 'me', 10, T1).spec).toEqual(expected);
    expect(takenOver(released(held, T1, 'resigned'), 'me', 10, T1).spec).toEqual(expected);
    expect(takenOver({ metadata: held.metadata }, 'me', 10, T1).spec?.leaseTransitions).toBe(1);
    expect(electionAnnotations(takenOver(held, 'me', 10, T1))).toEqual(held.metadata.annotations);
  });

  it('keeps the transfer annotation until the next takeover', () => {
    const note = released(held, T1, 'resigned', 'b');
    expect(transferTarget(note)).toBe('b');
    expect(electionAnnotations(note)).toEqual({ note: 'kept', 'leasehold.dev/transfer-to': 'b' });
    expect(transferTarget(released(note, T1, 'resigned'))).toBeUndefined();
    const taken = takenOver(note, 'c', 15, T1);
    expect(electionAnnotations(taken)).toEqual({ note: 'kept' });
    // The transfer annotation is ignored while the Lease has a holder.
    expect(transferTarget({ ...note, spec: { holderIdentity: 'x' } })).toBeUndefined();
  });

  it("stores the duration of the last leader's candidacy in an annotation until the next takeover", () => {
    const free = withCandidacyAge(released(held, T1, 'resigned'), 61_999);
    expect(electionAnnotations(free)).toEqual({ note: 'kept', 'leasehold.dev/stood': '61' });
    expect(lastCandidacyAge(free)).toBe(61_000);
    expect(lastCandidacyAge(released(held, T1, 'resigned'))).toBeUndefined();
    expect(electionAnnotations(takenOver(free, 'c', 15, T1))).toEqual({ note: 'kept' });
    // The annotation is ignored if it is malformed or if the Lease has a holder.
    const annotated = (stood: string): Lease => ({
      metadata: { name: 'x', annotations: { 'leasehold.dev/stood': stood } },
    });
    expect(['', '-1', '1e9', 'long'].map((stood) => lastCandidacyAge(annotated(stood)))).toEqual(
      Array(4).fill(undefined),
    );
    expect(lastCandidacyAge({ ...free, spec: { holderIdentity: 'x' } })).toBeUndefined();
  });

  it('has a lease duration of at least one second, and uses the default if leaseDurationSeconds is missing', () => {
    const stated = (leaseDurationSeconds?: number | null): number =>
      statedDuration(
        { metadata: { name: 'x' }, spec: { leaseDurationSeconds: leaseDurationSeconds ?? null } },
        15,
      );
    expect([stated(7), stated(null), stated(0), stated(-5)]).toEqual([7_000, 15_000, 1_000, 1_000]);
  });

  it('delays a takeover so that the transfer target goes first, or else a candidate much newer than the last leader', () => {
    const free = released(held, T1, 'resigned');
    const wait = (lease: Lease, stood: number): number =>
      takeoverDelay(lease, { identity: 'pod-1_ab12', stood, retryPeriod: 2_000 });
    expect(wait(free, 60_000)).toBe(0);
    expect(wait(withCandidacyAge(free, 60_000), 29_999)).toBe(0);
    expect(wait(withCandidacyAge(free, 60_000), 30_000)).toBe(100);
    expect(wait(withCandidacyAge(released(held, T1, 'resigned', 'pod-1'), 60_000), 60_000)).toBe(0);
    expect(wait(withCandidacyAge(released(held, T1, 'resigned', 'pod-2'), 60_000), 1)).toBe(2_000);
  });

  it('can be transferred to a full identity or to a Pod name', () => {
    expect(matchesCandidate('pod-1_ab12', 'pod-1')).toBe(true);
    expect(matchesCandidate('pod-1_ab12', 'pod-1_ab12')).toBe(true);
    expect(matchesCandidate('pod-12_ab12', 'pod-1')).toBe(false);
    expect(matchesCandidate('pod-1', '')).toBe(false);
  });
});

describe('the annotations that a leader publishes', () => {
  const told = withPublished(held, { value: 'v', priority: -3 });

  it('are parsed without a priority if the priority annotation is malformed', () => {
    for (const priority of ['', 'high', '1.5', '1e3', ' 1', '99999999']) {
      const annotations = { ...told.metadata.annotations, 'leasehold.dev/priority': priority };
      expect(publishedIn({ ...told, metadata: { ...told.metadata, annotations } })).toEqual({
        value: 'v',
        priority: undefined,
      });
    }
  });
});

describe('the entry of a candidate', () => {
  it('is ignored if it lacks a valid identity and priority', () => {
    for (const more of [
      'x=1',
      'candidate=a',
      'candidate=%ff priority=1',
      'candidate=a priority=b',
      'candidate=a priority=',
    ]) {
      const entry = entryWith(more);
      expect(entry && candidateOf(entry)).toBeUndefined();
    }
  });

  it('is sorted by descending priority, then by identity', () => {
    const names = ['b 1', 'a 1', 'c 5', 'd -5'].map((text) => {
      const [identity = '', priority] = text.split(' ');
      return { identity, priority: Number(priority) };
    });
    expect(names.sort(byPriority).map(({ identity }) => identity)).toEqual(['c', 'a', 'b', 'd']);
  });
});

const T2 = '2026-01-01T00:00:09.000000Z';

/** Simulates a write by another election library, which keeps the annotations. */
function writtenByOtherLibrary(lease: Lease, spec: Lease['spec']): Lease {
  return { ...lease, spec: { ...lease.spec, ...spec } };
}

describe("the record of the previous leader's term", () => {
  it('uses the last renewal as the end time if the leader stopped renewing', () => {
    const ended = Date.parse(T1);
    const silent = { leader: 'a', since: Date.parse(T0), ended, reason: 'silent' };
    expect(
      lastTerm(takenOver(writtenByOtherLibrary(held, { renewTime: T1 }), 'b', 15, T2)),
    ).toEqual(silent);
  });

  it('is unknown if a leader that uses another election library has released the Lease', () => {
    const free = released(held, T2, 'resigned');
    const led = writtenByOtherLibrary(free, { holderIdentity: 'go', leaseTransitions: 5 });
    expect(lastTerm(led)?.leader).toBe('a');
    const left = writtenByOtherLibrary(led, { holderIdentity: '' });
    expect(lastTerm(left)).toBeUndefined();
    expect(lastTerm(takenOver(left, 'b', 15, T2))).toBeUndefined();
    expect(lastTerm(takenOver(led, 'b', 15, T2))?.leader).toBe('go');
  });

  it('is unknown if the annotation is malformed, is stale or has a newer format', () => {
    const note = { v: 1, term: 3, leader: 'a', since: T0, ended: T1, reason: 'stopped' };
    const read = (text: string) =>
      lastTerm({ ...held, metadata: { name: 'x', annotations: { [LAST_TERM_ANNOTATION]: text } } });
    expect(read(JSON.stringify({ ...note, more: 1 }))?.reason).toBe('stopped');
    expect(read(JSON.stringify({ ...note, since: undefined }))?.since).toBeUndefined();
    for (const wrong of [{ v: 2 }, { term: 4 }, { leader: '' }, { ended: 'now' }, { reason: 5 }]) {
      expect(read(JSON.stringify({ ...note, ...wrong }))).toBeUndefined();
    }
    for (const text of ['', 'null', '[]', '{', 'a']) expect(read(text)).toBeUndefined();
  });
});
