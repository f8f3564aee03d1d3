import { warningPrinter, type ClusterFlags } from '../../../cli-runtime/connection-options.ts';
import { Failure } from '../../../cli-runtime/exit-code-of.ts';
import { EXIT, EXIT_OF_ERROR, exitCodeOfSignal } from '../../../cli-runtime/exit-codes.ts';
import { openCluster } from '../../../cli-runtime/open-cluster.ts';
import { commandText, messageText } from '../../../cli-runtime/output/command-line.ts';
import { print } from '../../../cli-runtime/output/stdout.ts';
import { permitsFailure } from '../../../cli-runtime/permits-mismatch.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';
import { printLines, printMessage } from '../../../cli-runtime/stderr.ts';
import {
  checkVisibleName,
  checkVisibleOwner,
  revealed,
} from '../../../cli-runtime/visible-names.ts';
import { isSilence, printWait } from '../../../cli-runtime/wait-output.ts';
import { ClientCore } from '../../../client/client-core.ts';
import { podClaims, type Identity } from '../../../client/identity.ts';
import { unreserveCommand } from '../../../diagnosis/remedies.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import type { CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { leaseApi, WRITE_TIMEOUT_MS } from '../../../kube/lease/lease-api.ts';
import { guardRejectsDuration, guardReportsHeld, Principal } from '../../../kube/principal.ts';
import { leaseName } from '../../../protocol/lease-name.ts';
import { checkReason } from '../../../protocol/metadata.ts';
import { checkOwnerName } from '../../../protocol/reservation.ts';
import { linked, rejectOnAbort } from '../../../util/abort.ts';
import { productionDeps } from '../../../util/deps.ts';
import { limitOf, ttlSeconds } from '../../../util/duration.ts';
import { isLeaseholdError } from '../../../util/errors.ts';
import type { LeaseholdEvent, Observer } from '../../../util/events.ts';
import { reservationIdentity } from './identity.ts';
import { missingRoleText, presentOwnersLines } from './messages.ts';
import { presentOwners } from './present-owners.ts';
import { reserve, type ReserveResult } from './reserve.ts';
import { deleteSessions, unreserve } from './unreserve.ts';
import { rejectInternalLock } from '../../locks/reject-partition.ts';
import type { Message } from '../../../util/message.ts';

export interface UnreserveFlags extends ClusterFlags {
  readonly owner: string;
}

export interface ReserveFlags extends UnreserveFlags {
  readonly reason?: string;
  readonly permits?: number;
  readonly timeout?: string;
  readonly try?: true;
  readonly ttl: string;
}

export async function runReserve(lock: string, flags: ReserveFlags): Promise<number> {
  const { owner, reason, permits } = flags;
  const name = leaseName(lock);
  checkOwnerName(owner);
  checkReason(reason ?? '');
  checkVisibleName(lock);
  checkVisibleOwner(owner);
  const ttl = ttlSeconds(flags.ttl, '--ttl');
  const timeoutMs = limitOf(flags.timeout, '--timeout');
  const signals = new SignalHandling();
  const cluster = await rejectOnAbort(openCluster(flags, 'reject'), signals.waiting);
  const warn = warningPrinter();
  let describeWait: (() => Message | undefined) | undefined;
  const onEvent = (event: LeaseholdEvent): void => {
    warn(event);
    if (event.type === 'waiting') printMessage(`lock ${lock} is taken: waiting for it`);
    if (isSilence(event)) printWait(lock, describeWait?.());
  };
  const client = await clientOf(cluster, reservationIdentity(owner, reason), ttl, onEvent);
  const { recovery } = client.locks;
  signals.waiting.addEventListener('abort', () => recovery.cancel());
  const timeout = new AbortController();
  if (timeoutMs) cluster.clock.schedule(timeoutMs, () => timeout.abort());
  const { signal } = linked([signals.waiting, timeout.signal]);
  const request = { name, owner, reason, permits, isSingleTry: flags.try ?? timeoutMs === 0 };
  try {
    await rejectInternalLock(client.context.api, lock);
    const result = await reserve(client.context, {
      ...request,
      signal,
      onStart: (describe) => {
        describeWait = describe;
      },
    });
    if (result.kind === 'taken' && signals.received) return exitCodeOfSignal(signals.received);
    if (result.kind === 'taken' && timeout.signal.aborted) recovery.onTimeout(name);
    return await report(result, lock, flags);
  } catch (error) {
    if (!isLeaseholdError(error)) throw error;
    if (error.code === 'PERMITS_DISAGREE') throw permitsFailure(error, lock, permits, cluster);
    if (error.code !== 'UNKNOWN_OUTCOME')
      throw guardRejectsDuration(error.message) ? lacksVerb(cluster) : error;
    printLines([
      `it is unknown whether lock ${lock} is now reserved: ${error.message}`,
      'To get the reservation, repeat this command. To give it up, run:',
      commandText(unreserveCommand({ lock: name.lease, owner }, cluster.namespace)),
    ]);
    return EXIT.unreachable;
  } finally {
    await client.shutdown.close('call');
  }
}

async function clientOf(
  cluster: Cluster,
  identity: Identity,
  ttl: number,
  onEvent: Observer,
): Promise<ClientCore> {
  const { access, transport, namespace, clock } = cluster;
  const settings = {
    namespace,
    identity,
    ttl,
    principal: new Principal(podClaims(await access.authorization(false))?.uid),
  };
  return new ClientCore(transport, productionDeps(clock, onEvent), settings, () => undefined);
}

async function report(result: ReserveResult, lock: string, flags: ReserveFlags): Promise<number> {
  if (result.kind === 'lost') {
    printMessage(
      `lock ${lock} was not reserved: somebody has ended this request, for example by unreserve, or its session has expired in an outage or a pause. If you still need the lock, repeat this command`,
    );
    return EXIT.lost;
  }
  if (result.kind === 'taken') {
    const what =
      flags.timeout === undefined ? 'is taken' : `was not granted within ${flags.timeout}`;
    const why = result.heldBy === undefined ? '' : `: ${messageText(result.heldBy)}`;
    printMessage(`lock ${lock} ${what}${why}`);
    return flags.try ? EXIT.taken : EXIT.timeout;
  }
  if (result.kind === 'existing') {
    printMessage(`${flags.owner} has already reserved lock ${lock}`);
    printMessage('runs with the same owner do not exclude each other');
  }
  await print(`${result.reservation.fencingToken}\n`);
  return 0;
}

export async function runUnreserve(lock: string, flags: UnreserveFlags): Promise<number> {
  const { owner } = flags;
  const { lease } = leaseName(lock);
  checkOwnerName(owner);
  // In the wrong cluster, this command would succeed and leave the reservation.
  const cluster = await openCluster(flags, 'reject');
  const { transport, namespace, clock } = cluster;
  const context = { api: leaseApi(transport, namespace, WRITE_TIMEOUT_MS), clock };
  try {
    const result = await unreserve(context, lease, owner);
    const messages = {
      released: `${owner} has released lock ${lock}`,
      cancelled: `removed ${owner} from the queue of lock ${lock}`,
      'not-reserved': `${revealed(owner)} has not reserved lock ${revealed(lock)} in namespace ${namespace}`,
    };
    printMessage(messages[result.kind]);
    if (result.kind === 'not-reserved') await printPresentOwners(context, lease);
    await deleteSessions(context, result);
    return 0;
  } catch (error) {
    if (!isLeaseholdError(error) || error.code === 'FOREIGN_LEASE') throw error;
    if (guardReportsHeld(error.message)) throw lacksVerb(cluster);
    printLines([
      error.message,
      'The reservation may or may not have ended. Repeat this until it succeeds:',
      commandText(unreserveCommand({ lock: lease, owner }, namespace)),
    ]);
    return EXIT_OF_ERROR[error.code];
  }
}

/** This is only a hint, so a failed read is not retried and does not change the exit code. */
async function printPresentOwners(context: CasContext, lock: string): Promise<void> {
  try {
    const owners = await presentOwners({ ...context, timeoutMs: 0 }, lock);
    const lines = presentOwnersLines(owners, lock, context.api.namespace);
    if (lines.length > 0) printLines(lines);
  } catch (error) {
    if (!isLeaseholdError(error)) throw error;
    printMessage(`the lock may have other owners: ${error.message}`);
  }
}

function lacksVerb({ namespace }: Cluster): Failure {
  return new Failure(EXIT.forbidden, missingRoleText(namespace));
}
