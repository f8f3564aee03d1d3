import { isObject } from '../../util/json-fields.ts';
import { CONTAINER_ANNOTATION } from '../../protocol/lease.ts';

/** Names the election that a Pod leads. The operator writes it. */
export const LEADER_LABEL = 'leasehold.dev/leader';
/** A ReplicaSet deletes Pods with the lowest cost first. The default is 0. */
export const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost';
/** The field manager of the operator's writes to Pods. */
export const LABELLER = 'leasehold-operator';

/** A container run that has ended, as the kubelet reports it. */
export interface Termination {
  readonly containerID: string;
  /** By the node's clock, truncated to seconds: milliseconds since the epoch. */
  readonly startedAt: number;
  readonly finishedAt: number;
  /**
   * When the server stored the first report of this end, by its clock, truncated to seconds: milliseconds since the
   * epoch. Undefined if the next run had begun by then, or if the operator did not see that report.
   */
  readonly reportedAt: number | undefined;
  readonly reason: string;
  readonly exitCode: number | undefined;
}

export interface ObservedContainer {
  readonly name: string;
  /** Whether it is an init container, which ends before the others start. */
  readonly isInit: boolean;
  /** Whether the container may run or start: the kubelet has not reported its end. */
  readonly mayRun: boolean;
  /**
   * When the current run started, by the node's clock: milliseconds since the epoch. 0 if unknown,
   * infinite between two runs.
   */
  readonly runsSince: number;
  /** The runs whose end is proven, latest first. */
  readonly terminations: readonly Termination[];
}

/** What is kept of a Pod: a few percent of its size. */
export interface ObservedPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** By the server's clock, truncated to seconds: milliseconds since the epoch. */
  readonly createdAt: number | undefined;
  /** Name of its node; empty before it is scheduled. */
  readonly node: string;
  /** The hostname in its containers. Undefined for a Pod in the network of its node, which has the node's. */
  readonly hostname: string | undefined;
  /** What its containers have as a hostname with `setHostnameAsFQDN`, up to the domain of the cluster. */
  readonly longHostname: string | undefined;
  /** Name of the container whose process holds Leases, from an annotation of the Pod. */
  readonly holdingContainer: string | undefined;
  /** The label of a leader. */
  readonly leads: { readonly value: string; readonly isOurs: boolean } | undefined;
  /** Who has set its deletion cost, if anybody. */
  readonly deletionCost: 'ours' | 'of-others' | undefined;
  readonly containers: readonly ObservedContainer[];
}

type Json = Readonly<Record<string, unknown>>;

/**
 * The reasons that containerd, CRI-O and Docker report for processes whose end they have seen. Any
 * other reason is a guess and proves nothing: the kubelet writes `ContainerStatusUnknown`,
 * containerd `Unknown` and virtual-kubelet `NotFound` when they have lost track of a container.
 */
const SEEN: readonly unknown[] = [
  'Completed',
  'Error',
  'OOMKilled',
  'StartError',
  'ContainerCannotRun',
  'seccomp killed',
];
const HIGHEST_EXIT_CODE = 255;
const MOST_HOSTNAME_CHARACTERS = 63;

/**
 * Reads what a Pod proves about its containers. Returns undefined if the object is not a Pod.
 *
 * The only evidence is a container's `terminated` state, in `state` or `lastState`, with the container's ID and its
 * start and end times. The Pod's phase, reason, conditions and deletion prove nothing: others than the kubelet write
 * them, too, and the kubelet writes them while processes still run.
 */
export function observedPod(pod: unknown): ObservedPod | undefined {
  const metadata = at(pod, 'metadata');
  const namespace = text(metadata.namespace);
  const name = text(metadata.name);
  const uid = text(metadata.uid);
  if (namespace === '' || name === '' || uid === '') return undefined;
  const spec = at(pod, 'spec');
  const status = at(pod, 'status');
  const writtenAt = statusWrittenAt(metadata);
  const read = (inSpec: string, inStatus: string): ObservedContainer[] => {
    const statuses = list(status[inStatus]);
    return list(spec[inSpec]).map((container) => {
      const containerName = text(container.name);
      const own = statuses.filter((one) => text(one.name) === containerName);
      const isInit = inSpec === 'initContainers' && container.restartPolicy !== 'Always';
      // Two statuses of one container contradict each other, so neither counts.
      const known = own.length === 1 ? own[0] : undefined;
      return {
        name: containerName,
        isInit,
        mayRun: !known || !hasEnded(at(known, 'state')),
        runsSince: known ? beginningOfRun(known) : 0,
        terminations: known ? terminationsOf(known, writtenAt) : [],
      };
    });
  };
  const containers = [
    ...read('containers', 'containerStatuses'),
    ...read('initContainers', 'initContainerStatuses'),
    ...read('ephemeralContainers', 'ephemeralContainerStatuses'),
  ];
  const label = text(at(metadata, 'labels')[LEADER_LABEL]);
  const hostname = hostnameOf(name, spec);
  return {
    namespace,
    name,
    uid,
    resourceVersion: text(metadata.resourceVersion),
    createdAt: moment(metadata.creationTimestamp),
    node: text(spec.nodeName),
    hostname,
    longHostname: longHostnameOf(hostname, namespace, spec),
    holdingContainer: text(at(metadata, 'annotations')[CONTAINER_ANNOTATION]) || undefined,
    deletionCost: deletionCostOf(metadata),
    leads:
      label === ''
        ? undefined
        : { value: label, isOurs: isWrittenByUs(metadata, 'f:labels', LEADER_LABEL) },
    containers,
  };
}

/** The kubelet shortens a hostname to 63 characters. */
function hostnameOf(name: string, spec: Json): string | undefined {
  if (spec.hostNetwork === true) return undefined;
  const chosen = text(spec.hostnameOverride) || text(spec.hostname);
  return chosen || name.slice(0, MOST_HOSTNAME_CHARACTERS).replace(/[-.]+$/, '');
}

function longHostnameOf(
  hostname: string | undefined,
  namespace: string,
  { setHostnameAsFQDN, subdomain, hostnameOverride }: Json,
): string | undefined {
  const isLong = setHostnameAsFQDN === true && text(subdomain) !== '' && !text(hostnameOverride);
  return isLong && hostname ? `${hostname}.${text(subdomain)}.${namespace}.svc.` : undefined;
}

/**
 * Returns the Pod with `reportedAt` only for those ends whose first report the operator saw.
 *
 * @param before - the Pod as it was known
 * @param isHeard - whether no state since `before` can have been missed
 */
export function withReports(
  pod: ObservedPod,
  before: ObservedPod | undefined,
  isHeard: boolean,
): ObservedPod {
  const known = new Map(
    before?.containers
      .flatMap(({ terminations }) => terminations)
      .map(({ containerID, reportedAt }) => [containerID, reportedAt]),
  );
  const reportOf = ({ containerID, reportedAt }: Termination): number | undefined => {
    if (known.has(containerID)) return known.get(containerID);
    return isHeard && before ? reportedAt : undefined;
  };
  const containers = pod.containers.map((container) => ({
    ...container,
    terminations: container.terminations.map((one) => ({ ...one, reportedAt: reportOf(one) })),
  }));
  return { ...pod, containers };
}

function deletionCostOf(metadata: Json): ObservedPod['deletionCost'] {
  if (text(at(metadata, 'annotations')[DELETION_COST]) === '') return undefined;
  return isWrittenByUs(metadata, 'f:annotations', DELETION_COST) ? 'ours' : 'of-others';
}

function isWrittenByUs(metadata: Json, kind: 'f:labels' | 'f:annotations', name: string): boolean {
  return list(metadata.managedFields).some(({ manager, fieldsV1 }) => {
    const fields = at(at(at({ fieldsV1 }, 'fieldsV1'), 'f:metadata'), kind);
    return manager === LABELLER && `f:${name}` in fields;
  });
}

const STATUSES = ['f:containerStatuses', 'f:initContainerStatuses', 'f:ephemeralContainerStatuses'];

/** When the server last stored the states of containers, by its clock. */
function statusWrittenAt(metadata: Json): number | undefined {
  const times = list(metadata.managedFields)
    .filter(({ fieldsV1 }) => {
      const status = at(at({ fieldsV1 }, 'fieldsV1'), 'f:status');
      return STATUSES.some((field) => field in status);
    })
    .map(({ time }) => moment(time))
    .filter((time) => time !== undefined);
  return times.length === 0 ? undefined : Math.max(...times);
}

function terminationsOf(status: Json, writtenAt: number | undefined): Termination[] {
  const state = at(status, 'state');
  const found = [
    termination(at(state, 'terminated'), writtenAt),
    termination(at(at(status, 'lastState'), 'terminated'), undefined),
  ].filter((one) => one !== undefined);
  // A container that runs has not ended.
  const running = state.running === undefined ? undefined : at(state, 'running');
  if (running && found.some(({ containerID }) => containerID === text(status.containerID)))
    return [];
  // A run starts after the previous one has ended. If the times say otherwise, the node's clock was
  // set back, and its times cannot be compared.
  const latest = running ?? at(state, 'terminated');
  const began = moment(latest.startedAt);
  const earlier = found.filter(({ containerID }) => containerID !== latest.containerID);
  if (running && began === undefined) return [];
  if (began !== undefined && earlier.some(({ finishedAt }) => finishedAt > began)) return [];
  return found.toSorted((a, b) => b.finishedAt - a.finishedAt);
}

function beginningOfRun(status: Json): number {
  const state = at(status, 'state');
  const isWaiting = state.running === undefined && state.terminated === undefined;
  if (isWaiting && hasEnded(at(status, 'lastState'))) return Infinity;
  return moment(at(state, 'running').startedAt) ?? 0;
}

function hasEnded(state: Json): boolean {
  const terminated = at(state, 'terminated');
  return text(terminated.containerID) !== '' && isSeen(terminated);
}

/** Whether the runtime has seen the end. If not, CRI-O reports `Error` with exit code -1. */
function isSeen({ reason, exitCode }: Json): boolean {
  return SEEN.includes(reason) && Number(exitCode) >= 0 && Number(exitCode) <= HIGHEST_EXIT_CODE;
}

function termination(terminated: Json, reportedAt: number | undefined): Termination | undefined {
  const containerID = text(terminated.containerID);
  const startedAt = moment(terminated.startedAt);
  const finishedAt = moment(terminated.finishedAt);
  const reason = text(terminated.reason);
  if (containerID === '' || !isSeen(terminated)) return undefined;
  if (startedAt === undefined || finishedAt === undefined || startedAt > finishedAt) {
    return undefined;
  }
  const exitCode = typeof terminated.exitCode === 'number' ? terminated.exitCode : undefined;
  return { containerID, startedAt, finishedAt, reportedAt, reason, exitCode };
}

/** Undefined for a zero time of Go or Unix, which means that the time is unknown. */
function moment(value: unknown): number | undefined {
  const time = typeof value === 'string' ? Date.parse(value) : Number.NaN;
  return Number.isNaN(time) || time <= 0 ? undefined : time;
}

function at(value: unknown, key: string): Json {
  const found = isObject(value) ? value[key] : undefined;
  return isObject(found) ? found : {};
}

function list(value: unknown): Json[] {
  return Array.isArray(value) ? value.filter(isObject) : [];
}

function text(value: unknown): string {
  return typeof value === 'string' ? value : '';
}
