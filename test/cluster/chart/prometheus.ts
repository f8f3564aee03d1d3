import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from '../../../harness/cluster/binaries.ts';
import { buildOnce } from '../../../harness/cluster/go-build.ts';

const module = join(import.meta.dirname, 'prometheus');

/** One scrape of one target. */
export interface Scrape {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The labels that Prometheus adds. */
  readonly target: Readonly<Record<string, string>>;
  /** The scraped metrics. Empty if the target is down. */
  readonly text: string;
}

/** An interval in which an alert fired. */
export interface Firing {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly from: number;
  readonly until: number;
}

interface Evaluation {
  /** The content of a Prometheus rule file. */
  readonly rules: object;
  readonly queries: readonly string[];
  /** In chronological order. */
  readonly scrapes: readonly Scrape[];
  readonly honorLabels: boolean;
}

interface Evaluated {
  readonly alerts: readonly Firing[];
  /** For each query, the label sets of all series that the query returned at any time. */
  readonly queries: readonly (readonly Readonly<Record<string, string>>[])[];
}

/**
 * Returns the path of the Go program that evaluates rules with the Prometheus engine. The program is cached, and
 * rebuilt if its sources have changed.
 */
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
 * @throws Error if a rule or a query is invalid
 */
export async function evaluate(evaluation: Evaluation): Promise<Evaluated> {
  const program = await findPrometheus();
  const evaluating = promisify(execFile)(program, { maxBuffer: 1 << 24 });
  const input = { ...evaluation, rules: JSON.stringify(evaluation.rules) };
  evaluating.child.stdin?.end(JSON.stringify(input));
  return JSON.parse((await evaluating).stdout) as Evaluated;
}
