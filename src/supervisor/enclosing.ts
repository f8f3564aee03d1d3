/** Detects an `exec` or `elect` inside the command of another one that holds the same Lease. */
import { printMessage } from '../cli-runtime/stderr.ts';
import { isMissing } from '../kube/outcome.ts';
import type { Lease } from '../protocol/lease.ts';
import { recordIn } from '../protocol/record.ts';
import { LeaseholdError, unlessThrown } from '../util/errors.ts';
import { liveProcess, type LiveProcess } from './procfs.ts';
import { isWatchdog } from './watchdog/command-processes.ts';
import type { Holdings } from './watchdog/holdings.ts';

/** The enclosing holds as JSON, innermost first. Daemons inherit it too, so it proves nothing by itself. */
const ENCLOSING_VARIABLE = 'LEASEHOLD_ENCLOSING';

interface Call {
  readonly command: 'exec' | 'elect';
  readonly name: string;
}

interface EnclosingHold extends Call {
  readonly pid: number;
  readonly startTime: number | undefined;
  readonly lease: string | undefined;
  /** The session that holds the lock, or the identity of the leader. */
  readonly holder: string | undefined;
  readonly acquireTime: string | undefined;
}

/** Returns the variable that tells nested calls of the lock or term that this process holds now. */
export function enclosingVariables(
  call: Call,
  { sessions, terms }: Holdings,
): Record<string, string> {
  const [term] = terms;
  const session = sessions.findLast(({ attempts }) => attempts.length > 0);
  const own: EnclosingHold = {
    ...call,
    pid: process.pid,
    startTime: liveProcess(process.pid)?.startTime,
    lease: term?.election ?? session?.attempts[0]?.lock,
    holder: term?.identity ?? session?.name,
    acquireTime: term?.acquireTime,
  };
  return { [ENCLOSING_VARIABLE]: JSON.stringify([own, ...enclosingHolds()]) };
}

/**
 * Throws if the call could wait forever for an enclosing one. In doubt, prints whom it waits for. Sends a request only
 * if an enclosing call has the same name.
 *
 * @param permits - given for a semaphore, where another holder can make room
 * @throws LeaseholdError `REENTRANT`
 */
export async function checkNotNested(
  call: Call,
  { cluster }: Holdings,
  permits?: number,
): Promise<void> {
  const all = enclosingHolds();
  const namesakes = all.filter(
    ({ command, name }) => command === call.command && name === call.name,
  );
  const leaseName = namesakes[0]?.lease;
  if (!cluster || leaseName === undefined) return;
  // Imported on demand, so that `--help` stays fast.
  const { WRITE_TIMEOUT_MS, leaseApi } = await import('../kube/lease/lease-api.ts');
  const read = await leaseApi(cluster.transport, cluster.namespace, WRITE_TIMEOUT_MS).get(
    leaseName,
  );
  if (isMissing(read)) return;
  const lease = read.kind === 'done' ? read.body : undefined;
  const outer = namesakes.find((hold) => !lease || isHeldBy(lease, hold));
  if (!outer) return;
  const what = `${call.command === 'exec' ? 'lock' : 'election'} ${call.name}`;
  const who = `the enclosing ${outer.command} (PID ${outer.pid})`;
  if (lease && permits === undefined && awaitingHolds(all).includes(outer)) {
    throw new LeaseholdError(
      'REENTRANT',
      `${what} is held by ${who}, which waits for this process: run the inner command without leasehold, or use another name`,
    );
  }
  const holders = (lease && recordIn(lease)?.holders.length) ?? 1;
  if (holders >= (permits ?? 1))
    printMessage(
      `waiting for ${what}: this never ends if ${who} holds it and waits for this process`,
    );
}

function enclosingHolds(): EnclosingHold[] {
  const parsed = unlessThrown((): unknown => JSON.parse(process.env[ENCLOSING_VARIABLE] ?? ''));
  const holds = (Array.isArray(parsed) ? parsed : []) as (EnclosingHold | null)[];
  return holds.filter((hold): hold is EnclosingHold => Number.isInteger(hold?.pid));
}

function isHeldBy(lease: Lease, { command, holder, acquireTime }: EnclosingHold): boolean {
  if (command === 'exec')
    return recordIn(lease)?.holders.some(({ session }) => session === holder) ?? false;
  return lease.spec?.holderIdentity === holder && lease.spec?.acquireTime === acquireTime;
}

/** Returns the holds whose live leasehold releases nothing while this process runs. Empty without `/proc`. */
function awaitingHolds(all: readonly EnclosingHold[]): EnclosingHold[] {
  const awaiting: EnclosingHold[] = [];
  let inner = liveProcess(process.pid);
  for (const hold of all) {
    const outer = liveProcess(hold.pid);
    if (!inner || !outer || outer.startTime !== hold.startTime || !isInCommandOf(outer, inner))
      break;
    awaiting.push(hold);
    inner = outer;
  }
  return awaiting;
}

/** Whether a process is still in the Unix session of the command. A daemon has left it, and may outlive the lock. */
function isInCommandOf(leasehold: LiveProcess, { session, group }: LiveProcess): boolean {
  // A command in the terminal shares the Unix session of leasehold.
  if (session === leasehold.session) return group !== leasehold.group;
  const watchdog = liveProcess(session)?.parent;
  return (
    watchdog !== undefined && isWatchdog(watchdog) && liveProcess(watchdog)?.parent === leasehold.id
  );
}
