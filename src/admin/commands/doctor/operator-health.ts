import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { CACHE_FAILED, CACHE_RECOVERED, cacheFailure } from '../../../diagnosis/operator-cache.ts';
import { withPageDeadline } from '../../../inspect/pod-list.ts';
import { eventsWithReasons } from '../../../inspect/surroundings.ts';
import { collect } from '../../../kube/informer/collection.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { list, objectAt, text } from '../../../util/lenient-json.ts';

export const OPERATOR_SELECTOR = 'app.kubernetes.io/component=operator';

export interface OperatorProblem {
  readonly cause: string;
  readonly remedy: string;
}

/** Reads whether the cache of the election's live leader cannot load. Needs `list` on Events, or finds nothing. */
export async function readCacheProblem(
  requests: Requests,
  { metadata: { namespace = '', uid = '' }, spec }: Lease,
): Promise<OperatorProblem | undefined> {
  const reasons = [CACHE_FAILED, CACHE_RECOVERED];
  const failure = cacheFailure(await eventsWithReasons(requests, { namespace, uid }, reasons), {
    acquiredAt: Date.parse(spec?.acquireTime ?? ''),
    renewedAt: Date.parse(spec?.renewTime ?? ''),
  });
  if (failure === undefined) return undefined;
  return {
    cause: `its cache cannot load: ${failure}`,
    remedy: `fix that error; the operator retries by itself. Its log: ${cmd`kubectl logs -n ${namespace} -l ${OPERATOR_SELECTOR}`}`,
  };
}

/** Reads whether an operator without a leader has run out of memory. Needs `list` on Pods, or finds nothing. */
export async function readMemoryProblem(
  requests: Requests,
  { metadata: { namespace = '' } }: Lease,
): Promise<OperatorProblem | undefined> {
  const pods = { path: `/api/v1/namespaces/${namespace}/pods`, selector: OPERATOR_SELECTOR };
  const listed = await collect(withPageDeadline(requests), pods, nameIfOomKilled);
  const [pod] = listed.kind === 'done' ? listed.body.items : [];
  if (pod === undefined) return undefined;
  return {
    cause: `its Pod ${pod} ran out of memory (OOMKilled)`,
    remedy:
      'raise the chart value operator.resources.limits.memory (docs/operations/production.md#sizing)',
  };
}

/** A container that is ready again has got over its last termination. */
function nameIfOomKilled(pod: unknown): string | undefined {
  const isKilled = list(objectAt(pod, 'status').containerStatuses).some(
    ({ ready, state, lastState }) =>
      ready !== true &&
      [state, lastState].some((one) => objectAt(one, 'terminated').reason === 'OOMKilled'),
  );
  return isKilled ? text(objectAt(pod, 'metadata').name) : undefined;
}
