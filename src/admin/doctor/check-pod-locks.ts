import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import type { PodLockProblem } from '../../protocol/pod-lock/problems.ts';
import { hasPodEntry, problemView } from '../../inspect/pod-locks.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { cmd, helmCmd } from '../../cli-runtime/output/command-line.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { counted } from '../../cli-runtime/output/mode-text.ts';
import { describePodCommand, podRemedyCommands } from '../output/pod-advice.ts';
import { USUAL_NAMESPACE } from './check-operator.ts';
import type { Finding, ProblemFinding } from './finding.ts';

const CHECK = 'pod-locks';

/** A problem is `bad` if it never ends by itself. */
const LEVELS: Readonly<Record<PodLockProblem['kind'], ProblemFinding['level']>> = {
  'invalid-request': 'bad',
  'not-gated': 'bad',
  'rollout-deadlock': 'bad',
  'waits-for-itself': 'bad',
  'not-processed': 'bad',
  'holder-node-lost': 'bad',
  'holder-missing': 'warning',
  'holder-unschedulable': 'warning',
  'holder-not-ready': 'warning',
  'permits-disagree': 'warning',
};

/**
 * Finds the problems of the Pod locks in one namespace. Returns nothing if no Pod uses a lock.
 *
 * @param operator - the finding of `checkOperator()`
 * @param unreleased - the uids of Pods that have ended, and whose locks the operator does not release
 */
export function checkPodLocks(
  namespace: string,
  snapshot: Snapshot,
  operator: Finding,
  unreleased: ReadonlySet<string> = new Set(),
): Finding[] {
  const { podLocks } = snapshot;
  const { waiting } = podLocks;
  const hasEntries = snapshot.facts.some((one) => one.kind === 'lock' && hasPodEntry(one));
  // The holders in `unreleased` get a finding of their own below.
  const problems = podLocks.problems().filter(({ problem }) => !unreleased.has(problem.pod.uid));
  // One wrong template may have thousands of Pods.
  const groups = Map.groupBy(
    problems,
    ({ lock, problem }) => `${problem.kind} ${lock?.lease ?? ''}`,
  );
  const ended = endedHolders(snapshot).filter(({ pod }) => unreleased.has(pod.uid));
  const endedByLock = new Map(ended.map(({ lock, pod }) => [lock, pod]));
  const findings: Finding[] = [
    ...[...groups.values()].flatMap(([first, ...others]) =>
      first ? problemFinding(first.problem, first.lock?.name, others.length, operator) : [],
    ),
    ...[...endedByLock].map(([lock, pod]) => {
      const message = `${podText(pod, namespace)} has ended, but still holds lock ${lock}`;
      const remedy = `to see the Pod's Events: ${describePodCommand(pod)}`;
      return withOperator(message, remedy, operator, { kind: 'not-processed', lock });
    }),
  ];
  const isExplained = findings.some(({ data }) => data?.operatorRuns !== undefined);
  if (waiting.length > 0 && operator.data?.running === false && !isExplained) {
    const message = `${counted(waiting.length, 'Pod')} cannot start before an operator removes the scheduling gate`;
    findings.push(withOperator(message, undefined, operator, { kind: 'not-processed' }));
  }
  if (hasEntries && podLocks.listed === 'none') {
    const message = 'Pods use locks here, but were not checked, because they cannot be listed';
    const remedy = 'add to a Role: { apiGroups: [""], resources: ["pods"], verbs: ["list"] }';
    return [...findings, { check: CHECK, level: 'info', message, remedy }];
  }
  const isUsed = hasEntries || podLocks.withoutLease.length > 0;
  if (findings.length === 0 && isUsed) {
    findings.push({ check: CHECK, level: 'good', message: 'no Pod lock has a problem' });
  }
  return [...findings, ...otherNamespaces(snapshot)];
}

/** The holders whose containers have all exited. A running operator releases their locks at once. */
export function endedHolders({ facts, podLocks }: Snapshot) {
  return facts
    .filter((one) => one.kind === 'lock')
    .flatMap(({ name, holders }) =>
      holders.flatMap((entry) => {
        const pod = podLocks.find(podOfEntry(entry)?.uid ?? '');
        return pod?.end === 'proven' ? [{ lock: name, pod }] : [];
      }),
    );
}

function problemFinding(
  problem: PodLockProblem,
  lock: string | undefined,
  others: number,
  operator: Finding,
): ProblemFinding {
  const { kind, pod, ...text } = problemView(problem);
  const commands = podRemedyCommands({ kind, pod })
    .map(({ purpose, command }) => `${purpose}: ${command}`)
    .join('; ');
  const more = others === 0 ? '' : `. The same applies to ${counted(others, 'more Pod')}`;
  const message = text.message + more;
  const data = { kind, lock: lock ?? null, pod, pods: others + 1 };
  if (kind === 'not-processed') return withOperator(message, commands, operator, data);
  const remedy = `${text.remedy}; ${commands}`;
  return { check: CHECK, level: LEVELS[kind], message, remedy, data };
}

/** Reports that the operator does not do its part, and says why, as far as its election shows that. */
function withOperator(
  message: string,
  lastRemedy: string | undefined,
  operator: Finding,
  data: Readonly<Record<string, unknown>>,
): ProblemFinding {
  const { why, remedy } = operatorCause(operator);
  return {
    check: CHECK,
    level: LEVELS['not-processed'],
    message: `${message}: ${why}`,
    remedy: lastRemedy === undefined ? remedy : `${remedy}; ${lastRemedy}`,
    data: { ...data, operatorRuns: operator.data?.running ?? null },
  };
}

function operatorCause({ data = {} }: Finding): { why: string; remedy: string } {
  const namespace = typeof data.namespace === 'string' ? data.namespace : USUAL_NAMESPACE;
  const chart = ['leasehold', 'charts/leasehold', '-n', namespace];
  const enabled = ['--set', 'operator.podLocks=true'];
  const orNothing = (command: string | undefined): string => (command ? `: ${command}` : '');
  if (data.installed === false) {
    const install = helmCmd`helm install ${chart} --create-namespace ${enabled} --set image.repository=...`;
    return {
      why: 'no operator is installed',
      remedy: `install the chart with operator.podLocks${orNothing(install)}`,
    };
  }
  if (data.running === false) {
    return {
      why: `the operator of namespace ${namespace} does not run`,
      remedy: `see why: ${cmd`kubectl get pods -n ${namespace} -l app.kubernetes.io/component=operator`}`,
    };
  }
  const upgrade = helmCmd`helm upgrade ${chart} --reuse-values ${enabled}`;
  const which = data.running ? `the operator of namespace ${namespace}` : 'no operator runs, or it';
  return {
    why: `${which} runs without --pod-locks, does not watch this namespace, or was denied a request`,
    remedy: `turn on the chart value operator.podLocks${orNothing(upgrade)}`,
  };
}

/** Points to the namespaces in whose locks the Pods of this namespace wait. */
function otherNamespaces({ podLocks }: Snapshot): Finding[] {
  const elsewhere = podLocks.waiting.filter((pod) => pod.lockNamespace !== pod.namespace);
  return [...Map.groupBy(elsewhere, (pod) => pod.lockNamespace)].map(([namespace, pods]) => ({
    check: CHECK,
    level: 'info',
    message: `the locks of ${counted(pods.length, 'waiting Pod')} are in namespace ${namespace}`,
    remedy: `to check them: ${cmd`leasehold doctor -n ${namespace}`}`,
  }));
}
