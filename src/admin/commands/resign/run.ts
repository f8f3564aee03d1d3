import { milliseconds } from '../../../util/duration.ts';
import { isFree } from '../../../protocol/election-lease.ts';
import { RESIGN_ANNOTATION, type Lease } from '../../../protocol/lease.ts';
import { lastTerm } from '../../../protocol/last-term.ts';
import { leaseName } from '../../../protocol/lease-name.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';
import {
  requestResignation,
  awaitResignation,
  findLeader,
  forceResign,
  type ShownTerm,
} from './resign.ts';
import type { Notice } from '../../../kube/kubernetes-events.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import type { RepairFlags } from '../../repair/options.ts';
import { repair, type RepairRun } from '../../repair/repair-run.ts';
import { seconds } from '../../repair/session-text.ts';

export interface ResignFlags extends RepairFlags {
  readonly to?: string;
  readonly force?: true;
  readonly timeout?: string;
}

/** `--timeout` defaults to the election's lease duration, but is at least this long. */
const MIN_TIMEOUT_MS = 5_000;
/**
 * How long to wait for the next leader after a resignation. The wait must cover a handover with `--to`: the other
 * candidates then give the named candidate a head start, 2 s by default.
 */
const SUCCESSOR_TIMEOUT_MS = 3_000;
/** The field manager of leasehold's own writes. */
const FIELD_MANAGER = 'leasehold';

export function runResign(name: string, flags: ResignFlags): Promise<number> {
  const timeout =
    flags.timeout === undefined ? undefined : milliseconds(flags.timeout, '--timeout');
  return repair(flags, async (run) => {
    const term = await findLeader(run.casContext, leaseName(name).lease);
    if (!term) {
      const why = `there is no election ${name} in namespace ${run.namespace}`;
      return run.notFound(why, 'election', ['resign', name]);
    }
    if (isFree(term.lease)) {
      run.printError(`nobody leads election ${name}: there is nothing to do`);
      return EXIT.unchanged;
    }
    return confirmAndResign(run, name, term, flags, timeout);
  });
}

async function confirmAndResign(
  run: RepairRun,
  name: string,
  term: ShownTerm,
  flags: ResignFlags,
  timeout: number | undefined,
): Promise<number> {
  const { force = false, to } = flags;
  const { spec } = term.lease;
  show(run, name, term, flags);
  run.about('Resignation', {
    election: name,
    leader: spec?.holderIdentity,
    transitions: spec?.leaseTransitions ?? 0,
    forced: force,
    to: to ?? null,
  });
  const declined = await run.confirm(
    force ? 'Take the Lease from this leader?' : 'Ask this leader to resign?',
  );
  if (declined !== undefined) return declined;
  const asked = await (force ? forceResign : requestResignation)(run.casContext, term, to);
  if (asked.kind === 'over' && !asked.inDoubt) {
    const why = `that leader has already stopped leading, and ${leaderText(asked.lease)}`;
    return run.unchanged(why, { result: 'over', leaderNow: leaderOf(asked.lease) });
  }
  const eventWritten = await run.note(term.lease, notice(term, flags));
  if (!force && !flags.dialog)
    run.line('The leader was asked to resign; waiting until its work has ended.');
  const duration = (spec?.leaseDurationSeconds ?? 0) * 1_000;
  const awaited = await awaitResignation(run.casContext, term, asked.lease ?? term.lease, {
    timeout: timeout ?? Math.max(MIN_TIMEOUT_MS, duration),
    settle: SUCCESSOR_TIMEOUT_MS,
  });
  const old = spec?.holderIdentity ?? '';
  if (awaited.kind === 'still-leads') {
    await run.report({ result: awaited.kind, renewedSince: awaited.renewed, eventWritten });
    const why = awaited.renewed
      ? 'it has renewed since, so its work is still stopping, or its library ignores the request'
      : 'it has not renewed since, so it is paused, partitioned, or dead and about to be replaced';
    run.printError(
      `${old} still leads election ${name}: ${why}. The request remains active, and under the guard only the RBAC verb steal can remove it; to withdraw it: ${cmd`kubectl annotate lease ${term.lease.metadata.name} -n ${run.namespace} ${RESIGN_ANNOTATION}-`}`,
    );
    return EXIT.timeout;
  }
  const leaderNow = leaderOf(awaited.lease);
  const leadsAgain = leaderNow === old;
  if (awaited.kind === 'replaced' && !force) {
    await run.report({ result: awaited.kind, leaderNow, eventWritten });
    run.printError(replacedText(old, awaited.lease));
    return EXIT.timeout;
  }
  const result = force && leadsAgain ? 'taken-back' : 'resigned';
  await run.report({ result, leaderNow, eventWritten });
  if (force && leadsAgain) {
    run.printError(`${old} re-acquired the Lease at once, and leads election ${name} again`);
    return EXIT.timeout;
  }
  run.line(
    leadsAgain
      ? `${old} resigned, and leads again: no other candidate took the Lease in time.`
      : `${old} no longer leads; ${leaderText(awaited.lease)}.`,
  );
  return 0;
}

function replacedText(old: string, lease: Lease | undefined): string {
  const how =
    lease && lastTerm(lease)?.reason === 'silent'
      ? 'it stopped renewing, and its Lease expired'
      : 'its Lease was taken from it';
  if (leaderOf(lease) === old)
    return `the leader ${old} did not resign: ${how}, but it leads again.`;
  return `the leader ${old} did not resign: ${how}; ${leaderText(lease)}. If ${old} is only frozen or partitioned, it may still work as the leader: make sure that it has ended, or restart it.`;
}

function show(run: RepairRun, name: string, term: ShownTerm, flags: ResignFlags): void {
  const { lease, serverTime } = term;
  const { spec } = lease;
  const renewedAt = renewedAtServer(lease);
  const renewed =
    renewedAt === undefined || serverTime === undefined
      ? 'unknown'
      : `${seconds(Math.max(0, serverTime - renewedAt))} ago`;
  const writer = writerOf(lease);
  run.line(`Election ${name} in namespace ${run.namespace}`);
  const rows: [string, string][] = [
    ['leader', spec?.holderIdentity ?? ''],
    ['since', spec?.acquireTime ?? 'unknown'],
    ['renewed', `${renewed} (lease duration ${spec?.leaseDurationSeconds ?? 0}s)`],
    ['renewed by', writer ?? 'unknown'],
    ['next leader', flags.to ?? 'any candidate'],
  ];
  run.facts(rows);
  run.paragraph(warning(writer, flags));
}

function warning(writer: string | undefined, flags: ResignFlags): string {
  if (flags.force) {
    return 'WARNING: the Lease is taken without notifying the leader, which may take it right back. If another candidate takes it, both may act as leader until the old leader notices: with leasehold at its next renewal (2s by default), with client-go at its renew deadline (10s by default).';
  }
  const graceful =
    'The leader sees the request at its next renewal, stops its work, and resigns when that has ended. A frozen or partitioned leader is replaced when its Lease expires, and may then still work.';
  if (writer === undefined || writer === FIELD_MANAGER) return graceful;
  return `${graceful} NOTE: this Lease is renewed by ${writer}. Unless that program uses leasehold, it ignores the request: restart it, or see --force.`;
}

/** Returns the field manager that last wrote `spec.renewTime`. It identifies the program that renews the Lease. */
function writerOf(lease: Lease): string | undefined {
  const owner = lease.metadata.managedFields?.find((fields) => {
    const spec = fields.fieldsV1?.['f:spec'];
    return typeof spec === 'object' && spec !== null && 'f:renewTime' in spec;
  });
  return owner?.manager;
}

function notice({ lease }: ShownTerm, { force, to }: ResignFlags): Notice {
  const leader = lease.spec?.holderIdentity ?? '';
  const favour = to === undefined ? '' : ` in favour of ${to}`;
  if (force) {
    const message = `the Lease was taken from ${leader}${favour} by leasehold resign --force`;
    return { type: 'Warning', reason: 'ResignedByForce', message };
  }
  const message = `${leader} was asked to resign${favour} by leasehold resign`;
  return { type: 'Normal', reason: 'AskedToResign', message };
}

function leaderText(lease: Lease | undefined): string {
  return `${leaderOf(lease) ?? 'nobody'} leads now`;
}

function leaderOf(lease: Lease | undefined): string | null {
  return lease?.spec?.holderIdentity || null;
}
