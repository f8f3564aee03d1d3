import { listAt, objectAt, printed, textAt, type Json, type KubeObject } from './object.ts';

/** @param now - milliseconds since the epoch */
type Cell = (object: KubeObject, now: number) => unknown;

/** A column of `kubectl get`. A column with `wide` set appears only with `-o wide`. */
interface Column {
  readonly name: string;
  readonly description: string;
  readonly cell: Cell;
  readonly wide: boolean;
}

function column(name: string, description: string, cell: Cell): Column {
  return { name, description, cell, wide: false };
}

function wide(name: string, description: string, cell: Cell): Column {
  return { name, description, cell, wide: true };
}

const NONE = '<none>';

const text =
  (...path: readonly string[]): Cell =>
  (object) =>
    textAt(object, ...path);
const textOrNone =
  (...path: readonly string[]): Cell =>
  (object) =>
    textAt(object, ...path) || NONE;

const NAME = column('Name', 'Unique within a namespace.', text('metadata', 'name'));
const AGE = column('Age', 'How long ago the object was created.', ({ metadata }, now) =>
  age(metadata.creationTimestamp, now),
);

const COLUMNS: Readonly<Record<string, readonly Column[]>> = {
  leases: [NAME, column('Holder', 'Who holds the Lease.', text('spec', 'holderIdentity')), AGE],
  configmaps: [
    NAME,
    column('Data', 'The number of keys.', (map) => {
      return ['data', 'binaryData'].flatMap((part) => Object.keys(objectAt(map, part))).length;
    }),
    AGE,
  ],
  namespaces: [NAME, column('Status', 'The phase of the namespace.', text('status', 'phase')), AGE],
  serviceaccounts: [NAME, AGE],
  services: [
    NAME,
    column('Type', 'How the Service is exposed.', text('spec', 'type')),
    column('Cluster-IP', 'Its address inside of the cluster.', textOrNone('spec', 'clusterIP')),
    column('External-IP', 'Its addresses outside of the cluster.', externalAddress),
    column('Port(s)', 'The ports that are exposed.', ports),
    AGE,
    wide('Selector', 'Which Pods it leads to.', selector),
  ],
  pods: [
    NAME,
    column('Ready', 'Ready containers of all.', readiness),
    column('Status', 'What the Pod is doing.', podStatus),
    column('Restarts', 'How often its containers were restarted.', restarts),
    AGE,
    wide('IP', 'The address of the Pod.', textOrNone('status', 'podIP')),
    wide('Node', 'Where it runs.', textOrNone('spec', 'nodeName')),
    wide(
      'Nominated Node',
      'Where it is to run when others have been evicted.',
      textOrNone('status', 'nominatedNodeName'),
    ),
    wide('Readiness Gates', 'Further conditions of being ready.', (pod) => {
      const gates = listAt(pod, 'spec', 'readinessGates');
      return gates.length === 0 ? NONE : `0/${gates.length}`;
    }),
  ],
  events: [
    column('Last Seen', 'When it last occurred.', lastSeen),
    column('Type', 'Normal or Warning.', text('type')),
    column('Reason', 'Why, in a word.', text('reason')),
    column('Object', 'What it is about.', involvedObject),
    wide(
      'Subobject',
      'The part of the object that it is about.',
      text('involvedObject', 'fieldPath'),
    ),
    wide('Source', 'Who reported it.', source),
    column('Message', 'What happened.', (event) => textAt(event, 'message').trim()),
    wide('First Seen', 'When it first occurred.', (event, now) =>
      age(event.firstTimestamp ?? event.eventTime, now),
    ),
    wide(
      'Count',
      'How often it occurred.',
      (event) => objectAt(event, 'series').count ?? event.count ?? 1,
    ),
    { ...NAME, wide: true },
  ],
};

/** The columns of `kubectl get`, and their cells for each object. */
export function tableOf(
  objects: readonly KubeObject[],
  storage: string,
  now: number,
): { readonly columns: readonly object[]; readonly cells: readonly (readonly unknown[])[] } {
  const columns = COLUMNS[storage] ?? [];
  return {
    columns: columns.map(({ name, description, wide: isWide }) => ({
      name,
      type: 'string',
      format: name === 'Name' ? 'name' : '',
      description,
      priority: isWide ? 1 : 0,
    })),
    cells: objects.map((object) => columns.map(({ cell }) => cell(object, now))),
  };
}

function externalAddress(service: KubeObject): string {
  const { type, externalIPs } = objectAt(service, 'spec');
  if (type === 'ExternalName') return textAt(service, 'spec', 'externalName');
  const external = Array.isArray(externalIPs) ? externalIPs.join(',') : '';
  return external || (type === 'LoadBalancer' ? '<pending>' : NONE);
}

function ports(service: KubeObject): string {
  const all = listAt(service, 'spec', 'ports').map((port) => {
    const node = port.nodePort === undefined ? '' : `:${printed(port.nodePort)}`;
    return `${printed(port.port)}${node}/${textAt(port, 'protocol') || 'TCP'}`;
  });
  return all.join(',') || NONE;
}

function selector(service: KubeObject): string {
  const labels = Object.entries(objectAt(service, 'spec', 'selector'));
  return labels.map(([key, value]) => `${key}=${String(value)}`).join(',') || NONE;
}

function containerStatuses(pod: KubeObject): readonly Json[] {
  return listAt(pod, 'status', 'containerStatuses');
}

function readiness(pod: KubeObject): string {
  const ready = containerStatuses(pod).filter((status) => status.ready === true).length;
  return `${ready}/${listAt(pod, 'spec', 'containers').length}`;
}

function podStatus(pod: KubeObject): string {
  if (pod.metadata.deletionTimestamp !== undefined) return 'Terminating';
  for (const status of containerStatuses(pod)) {
    const { waiting, terminated } = objectAt(status, 'state');
    const reason = textAt(waiting ?? terminated, 'reason');
    if (reason !== '') return reason;
  }
  return textAt(pod, 'status', 'reason') || textAt(pod, 'status', 'phase');
}

function restarts(pod: KubeObject): string {
  const counts = containerStatuses(pod).map((status) => Number(status.restartCount ?? 0));
  return String(counts.reduce((sum, count) => sum + count, 0));
}

function lastSeen(event: KubeObject, now: number): string {
  const series = objectAt(event, 'series');
  return age(series.lastObservedTime ?? event.lastTimestamp ?? event.eventTime, now);
}

function involvedObject(event: KubeObject): string {
  const kind = textAt(event, 'involvedObject', 'kind').toLowerCase();
  const name = textAt(event, 'involvedObject', 'name');
  return kind === '' && name === '' ? '' : `${kind}/${name}`;
}

function source(event: KubeObject): string {
  const component = textAt(event, 'source', 'component') || textAt(event, 'reportingComponent');
  const host = textAt(event, 'source', 'host') || textAt(event, 'reportingInstance');
  return host === '' ? component : `${component}, ${host}`;
}

function age(time: unknown, now: number): string {
  const then = typeof time === 'string' ? Date.parse(time) : Number.NaN;
  return Number.isNaN(then) ? '<unknown>' : humanDuration(now - then);
}

/** An age as kubectl shows it: `7s`, `5m3s`, `4h`, `2d3h`. */
function humanDuration(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1_000);
  if (seconds < -1) return '<invalid>';
  if (seconds < 0) return '0s';
  if (seconds < 120) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 10) return withRest(minutes, 'm', seconds % 60, 's');
  if (minutes < 180) return `${minutes}m`;
  const hours = Math.floor(minutes / 60);
  if (hours < 8) return withRest(hours, 'h', minutes % 60, 'm');
  if (hours < 48) return `${hours}h`;
  const days = Math.floor(hours / 24);
  if (days < 8) return withRest(days, 'd', hours % 24, 'h');
  if (days < 730) return `${days}d`;
  const years = Math.floor(days / 365);
  return years < 8 ? withRest(years, 'y', days % 365, 'd') : `${years}y`;
}

function withRest(count: number, unit: string, rest: number, smaller: string): string {
  return `${count}${unit}${rest === 0 ? '' : `${rest}${smaller}`}`;
}
