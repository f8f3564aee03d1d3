import type { V1Pod } from '@kubernetes/client-node';
import { invalid } from '../../util/errors.ts';
import { isMissing } from '../../kube/outcome.ts';
import { errorOf, unlessNotFound } from '../../kube/status-error.ts';
import type { Wire } from '../../protocol/wire.ts';
import { checkNamespace } from '../../protocol/lease-name.ts';
import { listLeases } from '../../inspect/list.ts';
import { Snapshot } from '../../inspect/snapshot.ts';
import { EXIT } from '../../cli-runtime/exit-codes.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import type { RepairRun } from '../../admin/repair/repair-run.ts';
import type { Action } from '../shared/messages.ts';

const DNS_NAME = /^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/;
const MAX_NAMES = 10;

type Pod = Wire<V1Pod & Required<Pick<V1Pod, 'metadata'>>>;

/**
 * Deletes a Pod after the user's confirmation. The deletion is graceful, like `kubectl delete pod`, so that the Pod can
 * release its locks.
 */
export async function deletePod(run: RepairRun, action: Action): Promise<number> {
  const { target: name, lock, waitsFor, lockingPod } = action;
  if (!DNS_NAME.test(name)) {
    throw invalid(`${JSON.stringify(name)} is not a valid Pod name`);
  }
  const { transport } = run.cluster;
  const { namespace } = run;
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  const read = unlessNotFound(await transport.request<Pod>({ method: 'GET', path }), `Pod ${name}`);
  if (!read || (lockingPod && read.body.metadata.uid !== lockingPod.uid)) {
    run.printError(`there is no Pod ${name} in namespace ${namespace} any more`);
    return EXIT.noSuchName;
  }
  const { metadata, spec, status } = read.body;
  const { holds, waits } = await locksOfPod(run, action);
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  run.facts([
    ['Pod', `${name}, ${status?.phase ?? 'in an unknown phase'}`],
    ['node', spec?.nodeName ?? 'none'],
    ['holds', listed(holds, MAX_NAMES)],
    ...(waits.length === 0 ? [] : [['waits for', listed(waits, MAX_NAMES)] as const]),
  ]);
  run.paragraph('The Pod is terminated gracefully. Its locks are free once it has exited.');
  run.paragraph(
    owner
      ? `${owner.kind} ${owner.name} will create a replacement Pod.`
      : 'No controller will replace this Pod.',
  );
  const declined = await run.confirm('Delete this Pod?');
  if (declined !== undefined) return declined;
  const now = await locksOfPod(run, action);
  if (lock !== undefined && !now.holds.includes(lock)) {
    return run.unchanged(`Pod ${name} does not hold lock ${lock} any more`, {});
  }
  if (waitsFor !== undefined && !now.waits.includes(waitsFor)) {
    return run.unchanged(`Pod ${name} does not wait for lock ${waitsFor} any more`, {});
  }
  const preconditions = { uid: metadata.uid };
  const body = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions };
  const outcome = await transport.request({ method: 'DELETE', path, body });
  if (isMissing(outcome) || (outcome.kind === 'refused' && outcome.status === 409)) {
    return run.unchanged(`Pod ${name} was replaced or deleted meanwhile`, {});
  }
  if (outcome.kind !== 'done') throw errorOf(outcome, `delete Pod ${name}`);
  run.line(`Pod ${name} is terminating.`);
  return 0;
}

async function locksOfPod(
  { cluster, namespace }: RepairRun,
  { target, lockingPod }: Action,
): Promise<{ readonly holds: readonly string[]; readonly waits: readonly string[] }> {
  const { uid, lockNamespace = namespace } = lockingPod ?? {};
  checkNamespace(lockNamespace);
  const lists = await Promise.all(
    [...new Set([namespace, lockNamespace])].map((one) =>
      listLeases(cluster.transport, cluster.clock, { namespace: one }),
    ),
  );
  const facts = lists.flatMap((list) => list.facts);
  const snapshot = new Snapshot(facts, lists[0]?.at ?? cluster.clock.wall());
  const sessions = facts
    .filter((one) => one.kind === 'session')
    .filter(
      (one) =>
        (one.pod === target && one.namespace === namespace) ||
        (uid !== undefined && one.lockingPod === uid),
    )
    .map((one) => snapshot.view(one));
  return {
    holds: sessions.flatMap(({ holds }) => holds).sort(),
    waits: sessions.flatMap(({ waitsFor }) => waitsFor).sort(),
  };
}
