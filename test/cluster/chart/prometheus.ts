import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from '../../../harness/cluster/binaries.ts';
import { buildOnce } from '../../../harness/cluster/go-build.ts';

const module = join(import.meta.dirname, 'prometheus');

/** What Prometheus reads of a target at one moment. */
export interface Scrape {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The labels that Prometheus adds. */
  readonly target: Readonly<Record<string, string>>;
  /** Empty if the target does not answer. */
  readonly text: string;
}

/** The time in which an alert fired. */
export interface Firing {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly from: number;
  readonly until: number;
}

interface Evaluation {
  /** A rule file. */
  readonly rules: object;
  readonly queries: readonly string[];
  /** In the order of time. */
  readonly scrapes: readonly Scrape[];
  readonly honorLabels: boolean;
}

interface Evaluated {
  readonly alerts: readonly Firing[];
  /** For each query, the labels of the series that it returned at any time. */
  readonly queries: readonly (readonly Readonly<Record<string, string>>[])[];
}

/** Finds the program in the cache, else builds it with Go: once per content. */
export async function findPrometheus(): Promise<string> {
  const hash = createHash('sha256');
  for (const file of ['main.go', 'go.mod', 'go.sum'])
    hash.update(await readFile(join(module, file)));
  return buildOnce({
    module,
    package: '.',
    output: join(cacheRoot(), `prometheus-${hash.digest('hex').slice(0, 16)}`),
    announcement: "building Prometheus' engine once, about a minute",
  });
}

/**
 * Evaluates rules and queries from the first to the last scrape, as Prometheus does.
 *
 * @throws Error with what is wrong with a rule or a query
 */
export async function evaluate(evaluation: Evaluation): Promise<Evaluated> {
  const program = await findPrometheus();
  const evaluating = promisify(execFile)(program, { maxBuffer: 1 << 24 });
  const input = { ...evaluation, rules: JSON.stringify(evaluation.rules) };
  evaluating.child.stdin?.end(JSON.stringify(input));
  return JSON.parse((await evaluating).stdout) as Evaluated;
}
