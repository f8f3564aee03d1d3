/** Decides whether an operator serves the Pod locks of a namespace. If none does, a scheduling gate stops its Pod for good. */
import { cmd, helmCmd } from '../../../cli-runtime/output/command-line.ts';
import { watches } from '../../../diagnosis/operator-status.ts';
import { CHECK_OPERATOR } from '../../../diagnosis/pod-locks/remedies.ts';
import { USUAL_NAMESPACE, type OperatorFinding } from './check-operator.ts';
import { OPERATOR_SELECTOR, type OperatorProblem } from './operator-health.ts';

const WITHOUT_LOCKS =
  'or, to run the Pods without a lock, follow docs/operations/install.md#if-the-chart-is-already-uninstalled';

export type PodLockSupport =
  | { readonly state: 'on'; readonly hasJobLocks: boolean }
  | ({ readonly state: 'off' } & OperatorProblem)
  | { readonly state: 'unknown' };

export function podLockSupport(operator: OperatorFinding, namespace: string): PodLockSupport {
  const { installed, operators = [], allNamespaces } = operator.data ?? {};
  if (installed === false) {
    const install = helmCmd`helm install ${release(USUAL_NAMESPACE)} --create-namespace --set image.repository=...`;
    return off('no operator is installed', `install the chart${orNothing(install)}`);
  }
  const candidates = operators.filter((one) => watches(one, namespace) !== false);
  const capable = candidates.filter(({ features }) => features?.includes('pod-locks') !== false);
  if (capable.some((one) => watches(one, namespace))) {
    const hasJobLocks = capable.some(({ features }) => features?.includes('job-locks') !== false);
    return { state: 'on', hasJobLocks };
  }
  if (capable.length > 0) return { state: 'unknown' };
  const [watching] = candidates;
  if (watching) {
    return off(
      `Pod locks are off in the operator in namespace ${watching.namespace}`,
      `turn Pod locks on${orNothing(upgradeCommand(watching.namespace))}`,
    );
  }
  if (!allNamespaces) return { state: 'unknown' };
  return off(
    `no operator watches namespace ${namespace}`,
    `add ${namespace} to the chart value operator.namespaces`,
  );
}

/** Completes a remedy that adds the scheduling gate. */
export function gateRemedy(support: PodLockSupport, remedy: string): string {
  if (support.state === 'on') return remedy;
  return `first check ${CHECK_OPERATOR}, because nothing else removes a gate. Then ${remedy}`;
}

/** Why the operator does not do its part, as far as its election shows that. */
export function operatorProblem(
  { data = {}, message, remedy }: OperatorFinding,
  support: PodLockSupport,
): OperatorProblem {
  if (support.state === 'off') {
    return { cause: support.cause, remedy: `${support.remedy}; ${WITHOUT_LOCKS}` };
  }
  if (data.cause !== undefined && remedy !== undefined) return { cause: message, remedy };
  const namespace = typeof data.namespace === 'string' ? data.namespace : USUAL_NAMESPACE;
  if (data.running === false) {
    return {
      cause: `the operator in namespace ${namespace} is not running`,
      remedy: `see why: ${cmd`kubectl get pods -n ${namespace} -l ${OPERATOR_SELECTOR}`}; if it was removed, install the chart again; ${WITHOUT_LOCKS}`,
    };
  }
  const cause = data.running
    ? `the cause is unknown (the operator in namespace ${namespace} is running)`
    : 'the cause is unknown';
  if (support.state === 'on') {
    const logs = cmd`kubectl logs -n ${namespace} -l ${OPERATOR_SELECTOR}`;
    return { cause, remedy: `read the Pod's Events, and the operator's log: ${logs}` };
  }
  return {
    cause,
    remedy: `read the Pod's Events. If leasehold has written none, check that an operator is running, that operator.namespaces has this namespace, and that operator.podLocks is on${orNothing(upgradeCommand(namespace))}`,
  };
}

function off(cause: string, remedy: string): PodLockSupport {
  return { state: 'off', cause, remedy };
}

function release(namespace: string): string[] {
  return ['leasehold', 'charts/leasehold', '-n', namespace];
}

function upgradeCommand(namespace: string): string | undefined {
  return helmCmd`helm upgrade ${release(namespace)} --reuse-values --set operator.podLocks=true`;
}

function orNothing(command: string | undefined): string {
  return command === undefined ? '' : `: ${command}`;
}
