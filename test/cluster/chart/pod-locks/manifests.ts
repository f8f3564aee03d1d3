import { randomUUID } from 'node:crypto';
import { load } from 'js-yaml';
import {
  objectAtPath,
  WORKLOAD_KINDS,
  type WorkloadKind,
} from '../../../../src/diagnosis/workloads/workload.ts';
import { LOCK_GATE, LOCK_LABEL } from '../../../../src/protocol/pod-lock/request.ts';
import type { Json } from '../../../../src/util/lenient-json.ts';
import { CONTAINER, type PodOptions } from './pods.ts';

export const KINDS = Object.keys(WORKLOAD_KINDS) as WorkloadKind[];

/** `metadata` belongs to the workload, and the other inherited fields to its Pod template. */
export interface WorkloadOptions extends PodOptions {
  readonly workloadSpec?: object;
  readonly jobSpec?: object;
  readonly jobMetadata?: object;
}

export function workloadsPath(kind: WorkloadKind, namespace: string): string {
  const version = WORKLOAD_KINDS[kind];
  return `/${version === 'v1' ? 'api' : 'apis'}/${version}/namespaces/${namespace}/${kind.toLowerCase()}s`;
}

/** By default, a correct manifest with a Pod lock. */
export function newWorkload(kind: WorkloadKind, options: WorkloadOptions = {}): Json {
  const { labels = { [LOCK_LABEL]: 'database' }, annotations, gates = [LOCK_GATE] } = options;
  const matchLabels = { app: 'a' };
  const template = {
    metadata: { labels: { ...matchLabels, ...labels }, annotations },
    spec: {
      containers: [CONTAINER],
      schedulingGates: gates.map((name) => ({ name })),
      restartPolicy: kind.endsWith('Job') ? 'Never' : 'Always',
      ...options.spec,
    },
  };
  const replicated = { selector: { matchLabels }, template };
  const specs = {
    Pod: template.spec,
    ReplicationController: { selector: matchLabels, template },
    Deployment: { ...replicated, strategy: { type: 'Recreate' } },
    ReplicaSet: replicated,
    StatefulSet: replicated,
    DaemonSet: replicated,
    Job: { template, ...options.jobSpec },
    CronJob: {
      schedule: '0 2 * * *',
      jobTemplate: { metadata: options.jobMetadata, spec: { template, ...options.jobSpec } },
    },
  };
  return {
    apiVersion: WORKLOAD_KINDS[kind],
    kind,
    metadata: {
      name: `w-${randomUUID()}`,
      ...(kind === 'Pod' && template.metadata),
      ...options.metadata,
    },
    spec: { ...specs[kind], ...options.workloadSpec },
  };
}

/** Edits a manifest as a warning says. Returns one manifest for each alternative that the warning offers. */
export function corrections(manifest: Json, warning: string): Json[] {
  return warning.split('; or ').map((advice) => {
    const copy = JSON.parse(JSON.stringify(manifest)) as Record<string, unknown>;
    const [, key, from] = /^(\S+) in (\S+) .*: remove it/.exec(advice) ?? [];
    if (key && from) Reflect.deleteProperty(objectAtPath(copy, from), key);
    const [, line, path] = /set '(.*)' in ([^\s,]+)/.exec(advice) ?? [];
    if (!line || !path) return copy;
    const target = path
      .replace('[0]', '.0')
      .split('.')
      .reduce((parent, field) => (parent[field] ??= {}) as typeof parent, copy);
    if (/nodeName .*: remove it/.test(advice)) delete target.nodeName;
    Object.assign(target, load(line.replace('<name>', 'database')));
    return copy;
  });
}
