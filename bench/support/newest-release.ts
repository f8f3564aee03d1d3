import { findRelease } from '../../harness/util/released-build.ts';
import { RELEASE } from '../../harness/util/releases.ts';

/** The limit for a time of the checkout over that of a release. It leaves room for the noise of a few samples. */
export const MAX_SLOWDOWN = 1.2;

/** Returns the newest release, and builds it if it is not in the cache. */
export async function newestRelease(): Promise<{ version: string; directory: string }> {
  return { version: RELEASE.version, directory: await findRelease() };
}
