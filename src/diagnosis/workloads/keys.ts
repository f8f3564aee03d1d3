/** Finds labels, annotations and gates that are misplaced or misspelt. */
import { LOCK_GATE, LOCK_LABEL } from '../../protocol/pod-lock/request.ts';
import { text } from '../../util/lenient-json.ts';
import { SIDECAR_LABEL } from './sidecar.ts';
import { objectAtPath, setLine, type Workload, type WorkloadProblem } from './workload.ts';

const PREFIX = 'leasehold.dev/';
const OPTIONS = [
  'permits',
  'mode',
  'until',
  'at-most',
  'lock-namespace',
  'scope',
  'max-wait',
  'on-timeout',
];
/** The keys of other features. Those for namespaces and Leases reach workloads as common labels. */
const OTHER_KEYS = [
  'fence',
  'leader',
  'leader-label',
  'sidecar',
  'sidecar-port',
  'sidecar-metrics-port',
  'sidecar-injected-by',
  'server',
  'guard',
  'reclaim',
  'watched',
].map((name) => PREFIX + name);
/** Our domain with a typo, with another top-level domain, or without the slash. */
const DOMAIN = new RegExp(
  `^${withTypo('leasehold')}(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)`,
  'i',
);
const SPELLINGS = ['lock', ...OPTIONS].map((name) => ({
  key: PREFIX + name,
  pattern: new RegExp(`[/._-]${withTypo(name)}$`, 'i'),
}));

/** A label or annotation that resembles ours. */
interface Candidate {
  readonly path: string;
  readonly key: string;
  readonly value: string;
  /** The key of Pod locks that the author probably meant. */
  readonly intended: string | undefined;
}

export function* keyProblems(workload: Workload): Generator<WorkloadProblem> {
  const candidates = [...candidatesOf(workload)];
  for (const candidate of candidates) yield* candidateProblems(workload, candidate);

  const { kind, gates, annotations, path } = workload;
  const hasOptions = OPTIONS.some((name) => PREFIX + name in annotations);
  const needsLabel = gates.includes(LOCK_GATE) ? kind !== 'Pod' : hasOptions;
  if (needsLabel && !candidates.some(({ intended }) => intended === LOCK_LABEL)) {
    yield {
      kind: 'missing-label',
      severity: 'warning',
      cause:
        'a scheduling gate or annotation of leasehold is set, but the label with the lock name is missing',
      remedy: [{ text: setLine(`${LOCK_LABEL}: <name>`, `${path}metadata.labels`) }],
    };
  }
}

/** If false, the workload cannot have a problem. */
export function mentionsLeasehold(workload: Workload): boolean {
  return !candidatesOf(workload).next().done || workload.gates.some((name) => DOMAIN.test(name));
}

export function misspeltGate({ gates }: Workload): string | undefined {
  return gates.find((name) => name !== LOCK_GATE && DOMAIN.test(name));
}

function* candidateProblems(
  workload: Workload,
  { path, key, value, intended }: Candidate,
): Generator<WorkloadProblem> {
  if (key === SIDECAR_LABEL && path.endsWith('.labels') && value !== 'true' && value !== 'false') {
    yield {
      kind: 'unknown-value',
      severity: 'warning',
      cause: `the label ${key} in ${path} has the unknown value ${JSON.stringify(value)}`,
      remedy: [{ text: 'use "true" or "false"' }],
    };
  }
  if (intended === undefined) {
    if (!key.startsWith(PREFIX) || OTHER_KEYS.includes(key)) return;
    const known = `the label ${LOCK_LABEL} with the annotations ${OPTIONS.join(', ')}`;
    yield {
      kind: 'unknown-key',
      severity: 'warning',
      cause: `${key} in ${path} is unknown`,
      remedy: [{ text: `remove it, or use ${known}` }],
    };
    return;
  }
  const field = intended === LOCK_LABEL ? 'labels' : 'annotations';
  if (workload[field][intended] === value) return;
  const line = `${intended}: ${JSON.stringify(value)}`;
  yield {
    kind: 'ineffective-key',
    severity: intended === LOCK_LABEL && !(LOCK_LABEL in workload.labels) ? 'bad' : 'warning',
    cause: `${key} in ${path} has no effect`,
    remedy: [{ text: `remove it, and ${setLine(line, `${workload.path}metadata.${field}`)}` }],
  };
}

function* candidatesOf(workload: Workload): Generator<Candidate> {
  const template = `${workload.path}metadata`;
  for (const metadata of new Set([template, 'metadata', 'spec.jobTemplate.metadata'])) {
    for (const field of ['labels', 'annotations'] as const) {
      const path = `${metadata}.${field}`;
      for (const [key, value] of Object.entries(objectAtPath(workload.object, path))) {
        // A Job inherits the labels of its template.
        const isCopy = metadata !== template && workload[field][key] === value;
        if (isCopy || !DOMAIN.test(key)) continue;
        const intended = SPELLINGS.find(({ pattern }) => pattern.test(key))?.key;
        yield { path, key, value: text(value), intended };
      }
    }
  }
}

/** A regular expression for a word in which a letter may be missing, added, wrong, or swapped with the next. */
function withTypo(word: string): string {
  const variants = word.split('').flatMap((letter, index) => {
    const [head, tail] = [word.slice(0, index), word.slice(index + 1)];
    return [`${head}.{0,2}${tail}`, head + tail.slice(0, 1) + letter + tail.slice(1)];
  });
  return `(${variants.join('|')})`;
}
