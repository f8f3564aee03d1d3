import type { Json } from '../../../util/lenient-json.ts';
import { LOCK_GATE, LOCK_LABEL } from '../../../protocol/pod-lock/request.ts';
import { remedyText } from '../../../diagnosis/problem.ts';
import { admissionIn, type Bindings } from '../../../diagnosis/workloads/admission.ts';
import { mentionsLeasehold } from '../../../diagnosis/workloads/keys.ts';
import { workloadProblems } from '../../../diagnosis/workloads/problems.ts';
import {
  bad,
  parseWorkload,
  WORKLOAD_KINDS,
  type Workload,
  type WorkloadKind,
  type WorkloadProblem,
} from '../../../diagnosis/workloads/workload.ts';
import { collect } from '../../../kube/informer/collection.ts';
import type { Failure } from '../../../kube/outcome.ts';
import { errorOf } from '../../../kube/status-error.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { commandText } from '../../../cli-runtime/output/command-line.ts';
import { counted } from '../../../util/text.ts';
import type { OperatorFinding } from './check-operator.ts';
import type { Finding } from './finding.ts';
import { gateRemedy, podLockSupport } from './pod-lock-support.ts';

const CHECK = 'workloads';
const FORBIDDEN = 403;
/** For an unknown API group, this status comes without a `Status` object. */
const NOT_FOUND = 404;

interface WorkloadList {
  readonly resource: string;
  readonly workloads: readonly Workload[];
  readonly failure?: Failure;
}

/**
 * Finds the mistakes that the chart's admission policies reject or warn about. A workload may be older than the policies,
 * and tools such as Argo CD hide warnings.
 *
 * @param namespace - all namespaces if undefined
 */
export async function checkWorkloads(
  requests: Requests,
  namespace: string | undefined,
  operator: OperatorFinding,
): Promise<Finding[]> {
  const kinds = Object.keys(WORKLOAD_KINDS) as WorkloadKind[];
  const lists = await Promise.all(kinds.map((kind) => listWorkloads(requests, kind, namespace)));
  const workloads = lists.flatMap((one) => one.workloads);
  if (workloads.length === 0) return [...unlisted(lists)];

  const bindings = await listBindings(requests);
  const labelled = workloads.filter(({ labels }) => LOCK_LABEL in labels);
  const findings = [
    ...problemFindings(workloads, bindings, operator, namespace === undefined),
    ...unlisted(lists),
    ...unknownAdmission(labelled, bindings),
  ];
  if (findings.length > 0 || labelled.length === 0) return findings;
  const message = `no configuration error was found in ${counted(labelled.length, 'manifest')} with a Pod lock`;
  return [{ check: CHECK, level: 'good', message }];
}

async function listWorkloads(
  requests: Requests,
  kind: WorkloadKind,
  namespace: string | undefined,
): Promise<WorkloadList> {
  const resource = `${kind.toLowerCase()}s`;
  const version = WORKLOAD_KINDS[kind];
  const scope = namespace === undefined ? '' : `/namespaces/${namespace}`;
  const path = `/${version === 'v1' ? 'api' : 'apis'}/${version}${scope}/${resource}`;
  const outcome = await collect(requests, { path }, (item) => {
    const workload = parseWorkload(kind, { ...item });
    return workload && mentionsLeasehold(workload) ? workload : undefined;
  });
  if (outcome.kind === 'done') return { resource, workloads: outcome.body.items };
  // The embedded API server has only Pods.
  return { resource, workloads: [], ...(outcome.status !== NOT_FOUND && { failure: outcome }) };
}

async function listBindings(requests: Requests): Promise<Bindings> {
  const list = async (type: keyof Bindings): Promise<readonly Json[] | undefined> => {
    const path = `/apis/admissionregistration.k8s.io/v1/${type}admissionpolicybindings`;
    const outcome = await collect(requests, { path }, (item): Json => ({ ...item }));
    if (outcome.kind === 'done') return outcome.body.items;
    return outcome.status === NOT_FOUND ? [] : undefined;
  };
  return { validating: await list('validating'), mutating: await list('mutating') };
}

function problemFindings(
  workloads: readonly Workload[],
  bindings: Bindings,
  operator: OperatorFinding,
  isAllNamespaces: boolean,
): Finding[] {
  const found = workloads.flatMap((workload) =>
    problemsOf(workload, bindings, operator).map((problem) => ({ workload, problem })),
  );
  // A controller such as Argo Workflows may create thousands of Pods with the same mistake.
  const groups = Map.groupBy(found, ({ workload: { namespace, kind, name }, problem }) =>
    JSON.stringify([namespace, kind, kind === 'Pod' ? '' : name, problem]),
  );
  return [...groups.values()].flatMap(([first, ...others]) =>
    first ? problemFinding(first.workload, first.problem, others.length, isAllNamespaces) : [],
  );
}

/** What the operator has published takes precedence over what the bindings suggest. */
function problemsOf(
  workload: Workload,
  bindings: Bindings,
  operator: OperatorFinding,
): WorkloadProblem[] {
  const support = podLockSupport(operator, workload.namespace);
  const admission = admissionIn(workload.namespace, bindings);
  if (support.state === 'on') {
    const lacksJobLocks = !support.hasJobLocks;
    return [...workloadProblems(workload, { ...admission, lacksJobLocks })];
  }
  const problems = [...workloadProblems(workload, admission)];
  // The check of Pod locks reports a Pod with the label.
  if (support.state === 'off' && workload.kind !== 'Pod' && LOCK_LABEL in workload.labels) {
    const cause = `its Pods cannot get their lock, because ${support.cause}`;
    const others = problems.filter(
      ({ kind }) => kind !== 'missing-gate' && kind !== 'unwatched-namespace',
    );
    return [bad('pod-locks-off', cause, support.remedy), ...others];
  }
  return problems.map((problem) =>
    problem.kind === 'missing-gate'
      ? bad(problem.kind, problem.cause, gateRemedy(support, problem.remedy[0].text))
      : problem,
  );
}

function problemFinding(
  { kind, namespace, name }: Workload,
  problem: WorkloadProblem,
  others: number,
  isAllNamespaces: boolean,
): Finding {
  const scope = isAllNamespaces ? `namespace ${namespace}: ` : '';
  const more = others === 0 ? '' : ` and ${others} more`;
  return {
    check: CHECK,
    level: problem.severity,
    message: `${scope}${kind} ${name}${more}: ${problem.cause}`,
    remedy: remedyText(problem.remedy, commandText),
    data: { namespace, kind: problem.kind, workload: { kind, name } },
  };
}

function* unlisted(lists: readonly WorkloadList[]): Generator<Finding> {
  const forbidden: string[] = [];
  for (const { resource, failure } of lists) {
    if (failure?.status === FORBIDDEN) forbidden.push(resource);
    else if (failure) {
      const { message } = errorOf(failure, `check ${resource} for misconfigured Pod locks`);
      yield {
        check: CHECK,
        level: 'warning',
        message,
        remedy: 'run it again once the API server responds',
      };
    }
  }
  if (forbidden.length === 0) return;
  yield {
    check: CHECK,
    level: 'info',
    message: `${forbidden.join(', ')} were not checked for misconfigured Pod locks, because you are not permitted to list them`,
    remedy: 'run this as a user with the ClusterRole view',
  };
}

function* unknownAdmission(
  labelled: readonly Workload[],
  { validating, mutating }: Bindings,
): Generator<Finding> {
  const templates = labelled.filter(({ kind }) => kind !== 'Pod');
  if (templates.length === 0 || (validating && mutating)) return;
  const lacksGate = templates.some(({ gates }) => !gates.includes(LOCK_GATE));
  yield {
    check: CHECK,
    level: 'info',
    message: `admission policies cannot be listed, so it is unknown whether they validate workloads with Pod locks${lacksGate ? ' and add their scheduling gates' : ''}`,
    remedy: 'apply the manifests with --dry-run=server, and read the warnings',
  };
}
