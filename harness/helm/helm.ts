import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { loadAll } from 'js-yaml';
import { cacheRoot, pinnedVersion } from '../cluster/binaries.ts';
import { buildOnce } from '../cluster/go-build.ts';
import type { Manifest } from './manifests.ts';

/** Of the project; paths of charts are relative to it. */
export const root = join(import.meta.dirname, '../..');
const helmModule = import.meta.dirname;

export const chart = 'charts/leasehold';

/** Finds Helm in the cache, else builds it with Go. */
export async function findHelm(): Promise<string> {
  const version = await pinnedVersion(helmModule, 'helm.sh/helm/v4');
  return buildOnce({
    module: helmModule,
    package: 'helm.sh/helm/v4/cmd/helm',
    output: join(cacheRoot(), `helm-${version}`),
    linkerFlags: `-X helm.sh/helm/v4/internal/version.version=v${version}`,
    announcement: 'building Helm once, about 2 minutes',
  });
}

/**
 * Runs Helm in the project's directory and resolves with what it prints.
 *
 * @param input - what it reads as the file `-`
 * @throws Error with what it says on stderr, when it fails
 */
export async function runHelm(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  input = '',
): Promise<string> {
  // Nothing of the user's own Helm or cluster.
  const { KUBECONFIG: _, ...env } = process.env;
  const running = promisify(execFile)(await findHelm(), words, {
    cwd: root,
    env: { ...env, HELM_NAMESPACE: 'default', ...environment },
    maxBuffer: 1 << 24,
  });
  running.child.stdin?.end(input);
  return (await running).stdout;
}

/** What the chart renders as release `leasehold` in namespace `leasehold`, with these options of Helm. */
export function render(...options: readonly string[]): Promise<Manifest[]> {
  return renderFile('', ...options);
}

/** The same with the text of a file of values. */
export async function renderFile(
  values: string,
  ...options: readonly string[]
): Promise<Manifest[]> {
  return template('leasehold', chart, ['-n', 'leasehold', '-f', '-', ...options], values);
}

/** What a chart renders as a release of this name, with these options of Helm. */
export async function template(
  release: string,
  path: string,
  options: readonly string[],
  input?: string,
): Promise<Manifest[]> {
  const all = loadAll(await runHelm(['template', release, path, ...options], {}, input));
  return all.filter((object) => object !== null && object !== undefined) as Manifest[];
}
