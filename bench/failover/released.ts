import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildDrivers } from '../../harness/image/project.ts';
import { GO, type HolderKind, JAVA, PYTHON } from '../../harness/pods/holders/kinds.ts';
import { extract, findRelease } from '../../harness/util/released-build.ts';
import { RELEASE } from '../../harness/util/releases.ts';
import { MAX_SLOWDOWN } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import { figuresOf, type Ratio, samplesOf } from './cells.ts';
import { onTwoNodes } from './cluster.ts';
import { signalFailures } from './failures.ts';
import { SUPERVISED } from './rows.ts';

const KINDS = [SUPERVISED, PYTHON, GO, JAVA];
/** In these failures, the supervisor or the sidecar releases the lock without the operator. */
const FAILURES = ['process', 'sigterm'] as const;

/**
 * Measures the failover under the supervisor and the sidecar, for the checkout and for the last release. Both run on the same
 * nodes, and take turns. The holders of the release also use its library and its client packages.
 */
export async function compareWithRelease(count: number, build: boolean): Promise<Figure[]> {
  const dist = join(await findRelease(), 'dist');
  await using sources = await mkdtempDisposable(join(tmpdir(), 'leasehold-bench-'));
  const drivers = join(sources.path, 'drivers');
  await extract(RELEASE.commit, sources.path);
  await buildDrivers(drivers, sources.path);
  const released = (kind: HolderKind): HolderKind => ({
    ...kind,
    // The name becomes part of Pod names, and so of hostnames, which cannot have dots.
    name: `${kind.name}-released`,
    dist,
    mounts: { '/drivers': drivers },
  });

  const samples = await onTwoNodes(build, (cluster) => {
    const { world } = cluster;
    // The records are in files, and following the logs would only cost CPU time.
    world.logs.end();
    // The crash delay would hide any slowdown.
    const rows = KINDS.flatMap((kind) => [kind, released(kind)]).map((kind) => ({
      world,
      kind: { ...kind, crashDelay: '0s' },
    }));
    // Run forwards and then backwards, so that neither version always fails first.
    return samplesOf(
      signalFailures(cluster, rows, Math.ceil(count / 2), FAILURES),
      signalFailures(cluster, rows.toReversed(), Math.floor(count / 2), FAILURES),
    );
  });
  const ratios = KINDS.flatMap((kind) =>
    FAILURES.map((failure): Ratio => [
      `${kind.name}.${failure}`,
      `${released(kind).name}.${failure}`,
      MAX_SLOWDOWN,
    ]),
  );
  return figuresOf(samples, ratios);
}
