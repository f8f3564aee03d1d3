/** Finds mistakes in the manifests of Pod locks. The chart's policies for manifests have the same rules and words. */
import { LOCK_GATE, parseRequest, type InvalidRequest } from '../../protocol/pod-lock/request.ts';
import { list, objectAt, type Json } from '../../util/lenient-json.ts';
import type { Admission } from './admission.ts';
import { jobProblem } from './jobs.ts';
import { keyProblems, misspeltGate } from './keys.ts';
import { replacementProblems } from './replacement.ts';
import { rolloutProblems } from './rollout.ts';
import { bad, setLine, type Workload, type WorkloadProblem } from './workload.ts';

export function* workloadProblems(
  workload: Workload,
  admission: Admission,
): Generator<WorkloadProblem> {
  const { kind, namespace, labels, annotations, spec, path, gates } = workload;
  const request = parseRequest(namespace, labels, annotations, spec);
  yield* keyProblems(workload);

  const gate = misspeltGate(workload);
  const setGate = setLine(`schedulingGates: [{ name: ${LOCK_GATE} }]`, `${path}spec`);
  if (gate !== undefined) {
    yield bad(
      'misspelt-gate',
      `nothing removes the scheduling gate ${gate}`,
      `remove it, and ${setGate}`,
    );
  }
  if (request === undefined) return;

  // If a Pod with one of these mistakes is admitted, the diagnosis of its lock reports it.
  if (kind !== 'Pod') {
    if ('invalid' in request) yield invalidRequest(request);
    if (spec.nodeName !== undefined) yield fixedNode(workload);
    if (admission.isUnwatched) yield unwatched(workload);
    else if (admission.needsGate && gate === undefined && !gates.includes(LOCK_GATE)) {
      yield bad(
        'missing-gate',
        'the Pods need a scheduling gate, and no admission policy adds it',
        setGate,
      );
    }
  }
  if ('invalid' in request) return;
  const ofJob = jobProblem(workload, request, admission);
  if (ofJob) yield ofJob;
  if (request.untilReady && !delaysReadiness(spec)) yield missingProbe(workload);
  yield* replacementProblems(workload, request);
  yield* rolloutProblems(workload, request);
}

function invalidRequest({ invalid }: InvalidRequest): WorkloadProblem {
  // The quoted value may contain the separator, but the fix does not.
  const end = invalid.lastIndexOf(': ');
  const cause = `no Pod will start, because ${invalid.slice(0, end)}`;
  return bad('invalid-request', cause, invalid.slice(end + 2));
}

function fixedNode({ spec, path }: Workload): WorkloadProblem {
  const line = `nodeSelector: { kubernetes.io/hostname: ${JSON.stringify(spec.nodeName)} }`;
  const fix = `remove it, and ${setLine(line, `${path}spec`)}`;
  return bad('node-name', 'a Pod with nodeName cannot wait for a lock', fix);
}

function unwatched({ namespace }: Workload): WorkloadProblem {
  return {
    kind: 'unwatched-namespace',
    // A release without admission policies may watch it.
    severity: 'warning',
    cause: `no Helm release with admission policies watches namespace ${namespace}, so Pods with a lock may be rejected there, or stay gated`,
    remedy: [{ text: `add ${namespace} to the chart value operator.namespaces` }],
  };
}

function missingProbe({ path }: Workload): WorkloadProblem {
  const line = 'readinessProbe: { tcpSocket: { port: 8080 } }';
  return {
    kind: 'ready-without-probe',
    severity: 'warning',
    cause:
      'without a probe, leasehold.dev/until: ready releases the lock as soon as the containers start',
    remedy: [{ text: `add a probe, for example ${setLine(line, `${path}spec.containers[0]`)}` }],
  };
}

/** Whether the Pod can do any work before it is ready. */
function delaysReadiness(spec: Json): boolean {
  const initContainers = list(spec.initContainers);
  return (
    list(spec.readinessGates).length > 0 ||
    initContainers.some(({ restartPolicy }) => restartPolicy !== 'Always') ||
    [...list(spec.containers), ...initContainers].some(
      (one) =>
        'readinessProbe' in one ||
        'startupProbe' in one ||
        'postStart' in objectAt(one, 'lifecycle'),
    )
  );
}
