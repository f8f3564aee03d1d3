/**
 * `npm run test:cluster`: the tests that need a real API server, a released version or another program. With
 * `--build-only`, it only builds what they need. Other arguments are passed to vitest.
 */
import { findHelm } from '../harness/helm/helm.ts';
import { findPrometheus } from './cluster/chart/prometheus.ts';
import { cacheRoot, findBinaries, findElector, findKubectl } from '../harness/cluster/binaries.ts';
import { ClusterUnavailableError } from '../harness/cluster/errors.ts';
import { findPackages } from '../harness/packages/packages.ts';
import { findRelease, ReleasedUnavailableError } from '../harness/util/released-build.ts';
import { runProjects } from './support/run-projects.ts';

process.stderr.write(`\
These tests take about 18 minutes on two cores. The first run takes up to 20
minutes longer, because it downloads and builds:
  with Go    etcd, kube-apiserver, kubectl, a client-go elector, Helm, kind and
             Prometheus' rule engine
  with npm   the last release of leasehold, from the history of this clone,
             and Prisma
They are cached in ${cacheRoot()}. No system package is installed.
Tests that need Chromium, PostgreSQL, MariaDB, MySQL, Redis or Python name the
program if it is missing. test/README.md lists the packages.

`);

if (!(await buildPrograms())) process.exitCode = 1;
else if (!process.argv.includes('--build-only')) {
  process.exitCode = await runProjects(['external', 'compatibility', 'cluster*', 'chaos']);
}

/**
 * Builds the programs that the tests need, and reports missing prerequisites. The groups run in parallel, so that one
 * compiles while another downloads. The programs of a group share Go packages, which would otherwise be compiled twice.
 */
async function buildPrograms(): Promise<boolean> {
  const groups = [
    [findBinaries, findElector, findKubectl],
    [findHelm, findPrometheus],
    [findRelease, () => findPackages('prisma')],
  ];
  try {
    await Promise.all(
      groups.map(async (builds) => {
        for (const build of builds) await build();
      }),
    );
    return true;
  } catch (error) {
    if (error instanceof ClusterUnavailableError || error instanceof ReleasedUnavailableError) {
      console.error(error.message);
      return false;
    }
    throw error;
  }
}
