import { beforeAll } from 'vitest';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { findHelm } from '../../../harness/helm/helm.ts';

/** Long enough to build Helm and kubectl on a machine without a cache. */
const BUILD_TIMEOUT_MS = 900_000;

/** Builds Helm and kubectl before the tests of a file, unless they are cached. */
export function useTools(): void {
  beforeAll(async () => {
    await findHelm();
    await findKubectl();
  }, BUILD_TIMEOUT_MS);
}
