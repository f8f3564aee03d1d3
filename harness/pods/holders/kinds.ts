import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { load } from 'js-yaml';
import { FENCE_ANNOTATION, LOCK_GATE, LOCK_LABEL } from '../../../src/protocol/pod-lock/request.ts';
import { ROOT } from '../../util/root.ts';
import type { Line } from '../pod-logs.ts';
import type { E2eEnvironment } from '../surroundings.ts';

/** A program that acquires the lock named in LOCK, keeps it, and prints the events `waiting` and `holds`. */
export interface HolderKind {
  readonly name: string;
  readonly command: readonly string[];
  readonly uses?: 'sidecar' | 'pod-lock';
  /** The TTL of its session and elections, such as `5m`. */
  readonly ttl?: string;
  /** The `crashDelay` of its client or sidecar, such as `0s`. */
  readonly crashDelay?: string | undefined;
  /** Maps paths in the container to paths on this machine. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** A built `dist` on this machine. It replaces the library and the commands of the images, also in the sidecar. */
  readonly dist?: string;
  /** Overrides fields of the Pod's spec. */
  readonly spec?: object;
  /** Translates the output of a program that prints other events. */
  readonly parseLine?: (line: Line) => Line;
}

const DIST = '/app/node_modules/leasehold/dist';

function inNode(name: string): HolderKind {
  return { name, command: ['node', 'holder.ts', name] };
}

export const LOCK = inNode('lock');
export const ELECTION = inNode('election');
export const JOB = inNode('job');
export const SHARD = inNode('shard');
/** Needs the lock server `orders`. */
export const SERVER_LOCK = inNode('server');
export const PYTHON: HolderKind = {
  name: 'python',
  uses: 'sidecar',
  command: ['env', 'PYTHONPATH=/drivers/python/site', 'python3', 'holder.py'],
};
export const GO: HolderKind = { name: 'go', uses: 'sidecar', command: ['/drivers/go/holder'] };
export const JAVA: HolderKind = {
  name: 'java',
  uses: 'sidecar',
  command: ['java', '-cp', '/drivers/java/lib/leasehold.jar:/drivers/java/holder', 'Holder'],
};
export const POD_LOCK: HolderKind = {
  name: 'pod-lock',
  uses: 'pod-lock',
  command: ['bash', 'pod-lock.sh'],
};

export function withTtl(kind: HolderKind, ttl: string): HolderKind {
  return { ...kind, name: `${kind.name}-${ttl}`, ttl };
}

interface PodOptions {
  readonly name: string;
  readonly lock: string;
  readonly node: string;
  /** The directory on this machine in which the container writes a file with the Pod's name. */
  readonly records: string;
}

export function holderPod(
  kind: HolderKind,
  { name, lock, node, records }: PodOptions,
  { image, clients }: E2eEnvironment,
): object {
  const workingDir = '/app/holders';
  const mounts = Object.entries({
    [workingDir]: import.meta.dirname,
    '/records': records,
    ...kind.mounts,
    ...(kind.dist === undefined ? {} : { [DIST]: kind.dist }),
  }).map(([mountPath, path], index) => ({ name: `v${index}`, mountPath, path }));
  const fence = { fieldRef: { fieldPath: `metadata.annotations['${FENCE_ANNOTATION}']` } };
  const main = {
    name: 'main',
    image: clients,
    workingDir,
    command: ['sh', 'init.sh', ...kind.command],
    env: [
      { name: 'LOCK', value: lock },
      { name: 'TTL', value: kind.ttl ?? '' },
      { name: 'CRASH_DELAY', value: kind.crashDelay ?? '' },
      { name: 'FENCE', valueFrom: fence },
    ],
    resources: { requests: { cpu: '20m' } },
    volumeMounts: mounts.map(({ name, mountPath, path }) => ({
      name,
      mountPath,
      readOnly: path !== records,
    })),
  };
  const sidecar = {
    ...sidecarContainer(),
    ...(kind.crashDelay !== undefined && { args: ['sidecar', '--crash-delay', kind.crashDelay] }),
    image,
    volumeMounts: main.volumeMounts.filter(({ mountPath }) => mountPath === DIST),
  };
  const isPodLock = kind.uses === 'pod-lock';
  return {
    metadata: {
      name,
      labels: isPodLock ? { [LOCK_LABEL]: lock } : {},
      annotations: { 'leasehold.dev/sidecar-ttl': kind.ttl },
    },
    spec: {
      serviceAccountName: 'application',
      nodeSelector: { 'kubernetes.io/hostname': node },
      initContainers: kind.uses === 'sidecar' ? [sidecar] : [],
      containers: [main],
      volumes: mounts.map(({ name, path }) => ({ name, hostPath: { path } })),
      ...(isPodLock ? { restartPolicy: 'Never', schedulingGates: [{ name: LOCK_GATE }] } : {}),
      ...kind.spec,
    },
  };
}

/** Returns the container that `deploy/sidecar` adds to a Pod. */
export function sidecarContainer(): { readonly name: string } {
  const patch = load(readFileSync(join(ROOT, 'deploy/sidecar/container.yaml'), 'utf8')) as {
    spec: { template: { spec: { initContainers: [{ name: string }] } } };
  };
  return patch.spec.template.spec.initContainers[0];
}
