import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { LABEL_VALUES, unknownValues, type LabelledKind } from '../../../diagnosis/label-values.ts';
import { collect } from '../../../kube/informer/collection.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { LEASE_API_VERSION, type Lease } from '../../../protocol/lease.ts';
import type { Finding } from './finding.ts';

type Metadata = Lease['metadata'];

/**
 * Finds labels of Namespaces and Leases that have an unknown value. Skips what it cannot read, which the checks of the
 * Leases and of the guard report.
 *
 * @param namespace - all namespaces if undefined
 */
export async function checkLabels(
  requests: Requests,
  namespace: string | undefined,
): Promise<Finding[]> {
  const scope = namespace === undefined ? '' : `/namespaces/${namespace}`;
  const [namespaces, leases] = await Promise.all([
    namespace === undefined
      ? listSuspects(requests, 'Namespace', '/api/v1/namespaces')
      : readNamespace(requests, `/api/v1${scope}`),
    listSuspects(requests, 'Lease', `/apis/${LEASE_API_VERSION}${scope}/leases`),
  ]);
  return [
    ...namespaces.flatMap((one) => findingsOf('Namespace', one)),
    ...leases.flatMap((one) => findingsOf('Lease', one)),
  ];
}

async function readNamespace(requests: Requests, path: string): Promise<Metadata[]> {
  const outcome = await requests.request<{ metadata?: Metadata }>({ method: 'GET', path });
  return outcome.kind === 'done' && outcome.body.metadata ? [outcome.body.metadata] : [];
}

/** Lists the objects with an unknown value. A selector cannot match one of several labels, so each has its own list. */
async function listSuspects(
  requests: Requests,
  kind: LabelledKind,
  path: string,
): Promise<Metadata[]> {
  const outcomes = await Promise.all(
    Object.entries<readonly string[]>(LABEL_VALUES[kind]).map(([key, known]) => {
      const selector = `${key},${key} notin (${known.join()})`;
      return collect(requests, { path, selector }, ({ metadata }) => metadata as Metadata);
    }),
  );
  const all = outcomes.flatMap((outcome) => (outcome.kind === 'done' ? outcome.body.items : []));
  return [...new Map(all.map((one) => [`${one.namespace ?? ''}/${one.name}`, one])).values()];
}

function findingsOf(kind: LabelledKind, { name, namespace = name, labels }: Metadata): Finding[] {
  const subject = `namespace ${namespace}${kind === 'Lease' ? `: Lease ${name}` : ''}`;
  return unknownValues(kind, labels).map(({ key, value, known }) => {
    const command =
      kind === 'Lease'
        ? cmd`kubectl label --overwrite lease ${name} -n ${namespace} ${key}=VALUE`
        : cmd`kubectl label --overwrite namespace ${name} ${key}=VALUE`;
    return {
      check: 'labels',
      level: 'warning',
      message: `${subject}: the label ${key} has the unknown value ${JSON.stringify(value)}, and so no effect`,
      remedy: `use ${known.slice(0, -1).join(', ')} or ${known.at(-1) ?? ''}: ${command}`,
      data: { namespace, object: { kind, name }, label: key, value },
    };
  });
}
