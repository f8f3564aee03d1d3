import { holderOf, runsClient } from '../../diagnosis/holder/holder.ts';
import { processName } from '../../diagnosis/holder/name.ts';
import { diagnoseLockServer } from '../../diagnosis/lock-servers.ts';
import { candidatesOf } from '../../protocol/candidates.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import type { Entry } from '../../protocol/entry.ts';
import { reservedByText } from '../../protocol/reservation.ts';
import type { Facts, LockFacts } from '../../inspect/facts.ts';
import { hasPodEntry } from '../../inspect/pod-locks.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type {
  ElectionView,
  EntryView,
  LockServerView,
  LockView,
  ScheduleView,
  SessionView,
  StateView,
  View,
} from '../../inspect/views.ts';
import { podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { isGroup } from '../../inspect/lock-kinds.ts';
import { observeSession } from '../../inspect/observe-lock.ts';
import { lockState, scheduleState } from '../../inspect/shown-state.ts';
import { counted } from '../../util/text.ts';
import {
  keyOf,
  parseTimestamp,
  nameInLock,
  unfinishedText,
  type Kind,
  type Row,
  type ServicePods,
  type Subject,
  type SubjectId,
  type Tone,
} from '../shared/messages.ts';
import { isTerraform, terraformRow } from './terraform.ts';

/** Limits the size of a row, which every browser receives at each change of the lock. */
const MAX_SEARCHABLE_PODS = 1_000;

/** The page's words for the states that `ls` names after their stored form. */
const WORDS: Readonly<Record<string, string>> = {
  blank: 'revoked',
  void: 'abandoned',
  unreadable: 'blocked',
};

const TONES: Readonly<Record<string, Tone>> = {
  held: 'good',
  reserved: 'good',
  'has a leader': 'good',
  running: 'good',
  live: 'good',
  serving: 'good',
  free: 'quiet',
  idle: 'quiet',
  unreadable: 'bad',
  blocked: 'bad',
  'no leader': 'warn',
  broken: 'bad',
  down: 'bad',
};

/**
 * Builds the rows of the dashboard's main list. Auxiliary Leases, such as an election's candidate list, get no row.
 *
 * @param cache - caches the rows of locks between calls, because there may be ten thousand
 */
export function rowsOf(
  snapshot: Snapshot,
  pods: ReadonlyMap<string, ServicePods> = new Map(),
  cache = new WeakMap<Facts, Row>(),
): Row[] {
  const rows: Row[] = [];
  const shards: LockFacts[] = [];
  for (const facts of shownFacts(snapshot)) {
    if (isTerraform(facts)) rows.push(terraformRow(facts));
    else if (facts.kind !== 'lock') rows.push(rowOf(snapshot.view(facts), pods));
    else if (isShard(facts, snapshot)) shards.push(facts);
    else {
      const isCacheable = areAllLive(facts, snapshot) && !involvesPods(facts, snapshot);
      const row = (isCacheable && cache.get(facts)) || rowOf(snapshot.view(facts), pods);
      if (isCacheable) cache.set(facts, row);
      rows.push(row);
    }
  }
  const groups = Map.groupBy(shards, ({ namespace, name }) => {
    return `${namespace}/${shardOf(name)?.group ?? ''}`;
  });
  return [...rows, ...[...groups.values()].map((group) => shardsRow(snapshot, group))];
}

/** Whether all holders and waiters are live. If so, the row depends only on the lock's Lease and can be cached. */
function areAllLive({ namespace, holders, queue }: LockFacts, snapshot: Snapshot): boolean {
  const isLive = (entry: Entry): boolean => {
    const session = snapshot.sessionOf(namespace, entry);
    // A session becomes a reservation without a change of the lock's Lease.
    if (session?.reserved) return false;
    return session?.voided.size === 0 && observeSession(snapshot, session).state === 'live';
  };
  return holders.every(isLive) && queue.every(isLive);
}

/** Whether Pods hold or await the lock by their label. If so, the row may change although the Lease does not. */
function involvesPods(facts: LockFacts, { podLocks }: Snapshot): boolean {
  return hasPodEntry(facts) || podLocks.beyondQueue(facts).length > 0;
}

function shownFacts(snapshot: Snapshot): readonly Facts[] {
  const lists = new Set(
    snapshot.facts
      .filter(({ kind }) => kind === 'election')
      .map(({ namespace, lease }) => `${namespace}/${leaseName(candidatesOf(lease)).lease}`),
  );
  return snapshot
    .withoutInternalLocks(snapshot.facts)
    .filter((one) => one.kind !== 'other' || isTerraform(one))
    .filter((one) => one.kind !== 'session' || runsClient(snapshot.holderOf(one)))
    .filter(({ namespace, lease }) => !lists.has(`${namespace}/${lease}`));
}

const KINDS: Readonly<Record<View['kind'], Kind>> = {
  Lock: 'lock',
  Election: 'election',
  Schedule: 'job',
  LockServer: 'server',
  State: 'state',
  Session: 'process',
  Other: 'state',
};

export function subjectOf({ kind, namespace, name, lease }: View): Subject {
  return { kind: KINDS[kind], namespace, name, lease };
}

/** The fields of a row that override the defaults of {@link rowWith}. */
type Cells = Pick<Row, 'state'> & Partial<Row>;

function rowWith(subject: Subject, cells: Cells): Row {
  // Show any state that is missing from `TONES` as a warning. Most such states resolve on their own, or when a process
  // next requests the lock.
  const tone = TONES[cells.state] ?? 'warn';
  return { ...subject, tone, who: '', since: null, waiting: 0, searchTerms: '', ...cells };
}

export function rowOf(view: View, pods?: ReadonlyMap<string, ServicePods>): Row {
  const subject = subjectOf(view);
  return rowWith(subject, cellsOf(view, pods?.get(keyOf(subject))?.expected ?? null));
}

export function lockRow(subject: Subject, view: LockView): Row {
  return rowWith(subject, lockCells(view));
}

/**
 * Returns the cells of an object's row.
 *
 * @param expected - for a lock server, the desired number of replicas
 */
function cellsOf(view: View, expected: number | null): Cells {
  switch (view.kind) {
    case 'Lock':
      return lockCells(view);
    case 'Election':
      return electionCells(view);
    case 'Schedule':
      return jobCells(view);
    case 'LockServer':
      return serverCells(view, expected);
    case 'Session':
      return processCells(view);
    case 'State':
      return stateCells(view);
    case 'Other':
      return { state: view.description, tone: 'quiet' };
  }
}

function lockCells(view: LockView): Cells {
  const { holders, queue, waiting = queue.length } = view;
  const state = lockState(view);
  const podLock = holders.length === 1 ? holders[0]?.podLock : null;
  const beyondQueue = view.pods?.beyondQueue ?? [];
  const live = queue.filter(({ sessionState }) => sessionState === 'live');
  const waits = [...live, ...beyondQueue.slice(0, 1)].flatMap(
    ({ since }) => parseTimestamp(since) ?? [],
  );
  return {
    state: WORDS[state] ?? state,
    who: holderSummary(view),
    note: podLock && !view.permits ? podHoldText(podLock) : undefined,
    since: holders.length === 1 ? parseTimestamp(holders[0]?.since) : null,
    waiting,
    waitsSince: waits.length === 0 ? undefined : Math.min(...waits),
    searchTerms: [
      searchTermsOf([...holders, ...queue]),
      ...beyondQueue.slice(0, MAX_SEARCHABLE_PODS).map(({ podLock }) => podLock.name),
    ].join(' '),
  };
}

/** Returns the name of the only holder, or a summary of several holders. */
function holderSummary(view: LockView): string {
  const { permits, holders, mode, paused } = view;
  if (permits && !paused) return `${permits.held} of ${counted(permits.limit, 'permit')}`;
  const [first, ...others] = holders;
  if (!first) return '';
  if (isGroup(view)) return counted(holders.length, 'member');
  if (mode === 'shared' && others.length > 0) return counted(holders.length, 'reader');
  const holder = holderOf(first);
  return (
    (holder.kind === 'reservation' ? reservedByText(holder) : nameInLock(first, view.namespace)) +
    (others.length === 0 ? '' : ` and ${others.length} more`)
  );
}

function electionCells(view: ElectionView): Cells {
  const { state, leader, candidates, last } = view;
  return {
    state: state === 'overdue' ? 'no leader' : state === 'led' ? 'has a leader' : state,
    who: leader ?? '',
    since: parseTimestamp(view.since),
    waiting: Math.max(0, candidates.length - (leader === null ? 0 : 1)),
    searchTerms: [...candidates.flatMap((one) => [one.identity, one.pod]), last?.leader].join(' '),
  };
}

function jobCells(view: ScheduleView): Cells {
  const { run, last, pausedSince } = view;
  const state = scheduleState(view);
  const hasFailed = last !== null && last.outcome !== 'done';
  return {
    state: state === 'idle' && hasFailed ? 'failed' : (WORDS[state] ?? state),
    who: (run ?? last)?.process ?? '',
    note: unfinishedText(view),
    since: parseTimestamp(state === 'paused' ? pausedSince : (run ?? last)?.began),
    // After the death of its process, nothing shows that another one will run the job.
    nextRun:
      view.paused || (run && state !== 'running')
        ? undefined
        : (parseTimestamp(view.next) ?? undefined),
    searchTerms: [run?.session, run?.pod, last?.session].join(' '),
  };
}

/**
 * Counts the servers whose session is live. The member list alone is not reliable: a killed server stays listed until
 * another server removes the entry.
 */
export function countLiveServers({ servers }: LockServerView): number {
  return servers.filter(({ sessionState }) => sessionState === 'live').length;
}

function serverCells(view: LockServerView, expected: number | null): Cells {
  const liveCount = countLiveServers(view);
  const isAlone = diagnoseLockServer(view).some(({ kind }) => kind === 'single-server');
  return {
    state: view.state === 'serving' && isAlone ? 'one server' : view.state,
    who:
      expected === null
        ? counted(liveCount, 'server')
        : `${liveCount} of ${counted(expected, 'server')}`,
    searchTerms: view.servers.map(({ session, pod, address }) => [session, pod, address]).join(' '),
  };
}

function processCells({ state, process, pod, holds, waitsFor, started }: SessionView): Cells {
  const locks = holds.length === 0 ? 'holds nothing' : `holds ${counted(holds.length, 'lock')}`;
  return {
    state: WORDS[state] ?? state,
    ...(state === 'blank' && { tone: 'quiet' }),
    who: waitsFor.length === 0 ? locks : `${locks}, waits for ${waitsFor.length}`,
    since: parseTimestamp(started),
    searchTerms: [process, pod].join(' '),
  };
}

function stateCells({ what, says, changed, queue }: StateView): Cells {
  return {
    state: says,
    tone: says === 'broken' || says === 'unreadable' ? 'bad' : 'quiet',
    who: what ?? '',
    since: parseTimestamp(changed),
    waiting: queue.length,
    searchTerms: searchTermsOf(queue),
  };
}

/** Splits the name of a shard's lock into the group name and the shard number. */
function shardOf(name: string): { group: string; number: number } | undefined {
  const match = /^(.+)\.shard-(\d+)$/s.exec(name);
  return match ? { group: match[1] ?? '', number: Number(match[2]) } : undefined;
}

/** An ordinary lock may have such a name too, but no list of members. */
function isShard({ namespace, name }: LockFacts, snapshot: Snapshot): boolean {
  const shard = shardOf(name);
  return (
    shard !== undefined && snapshot.lockNamed(namespace, `${shard.group}.members`) !== undefined
  );
}

export function shardsStatus(shards: readonly Pick<Row, 'state'>[]): Pick<Row, 'state' | 'tone'> {
  const areHeld = shards.every(({ state }) => state === 'held');
  return areHeld ? { state: 'held', tone: 'good' } : { state: 'moving', tone: 'warn' };
}

/** Builds one row that summarizes all shards of a group. */
function shardsRow(snapshot: Snapshot, shards: readonly LockFacts[]): Row {
  const views = shards.map((facts) => snapshot.view(facts));
  const [{ namespace, name } = { namespace: '', name: '' }] = views;
  const { group = '' } = shardOf(name) ?? {};
  const holders = views.flatMap((view) => view.holders);
  const owners = new Set(holders.map(processName));
  const processes = owners.size === 1 ? '1 process' : `${owners.size} processes`;
  return rowWith(
    { kind: 'shards', namespace, name: group, lease: leaseName(group).lease },
    {
      ...shardsStatus(views),
      who: `${counted(views.length, 'shard')}, ${processes}`,
      searchTerms: [
        ...owners,
        ...new Set(holders.map(({ session }) => session)),
        ...views.map((view) => view.name),
      ].join(' '),
    },
  );
}

/** Builds one row per shard, with the shard number as its name. */
export function shardOwners(snapshot: Snapshot, { namespace, lease: group }: SubjectId): Row[] {
  return snapshot.facts
    .flatMap((facts): Row[] => {
      const shard = facts.kind === 'lock' && shardOf(facts.name);
      if (!shard || facts.namespace !== namespace || leaseName(shard.group).lease !== group)
        return [];
      const view = snapshot.view(facts);
      return [{ ...lockRow(subjectOf(view), view), name: String(shard.number) }];
    })
    .sort((a, b) => Number(a.name) - Number(b.name));
}

function searchTermsOf(entries: readonly EntryView[]): string {
  const words = entries.flatMap((one) => {
    const { owner, reason } = one.editedReservation ?? one.reservation ?? {};
    return [one.session, one.process, one.pod, one.attempt, owner, reason];
  });
  return [...new Set(words)].filter(Boolean).join(' ');
}
