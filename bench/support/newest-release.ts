import { findRelease } from '../../harness/util/released-build.ts';
import { RELEASES } from '../../harness/util/releases.ts';

/** The limit for a time of the checkout over that of a release. It leaves room for the noise of a few samples. */
export const MAX_SLOWDOWN = 1.2;

/** Returns the newest release, and builds it if it is not in the cache. */
export async function newestRelease(): Promise<{ version: string; directory: string }> {
  const newest = Object.entries(RELEASES).at(-1);
  if (!newest) throw new Error('there is no release to compare with');
  const [commit, { version, build }] = newest;
  return { version, directory: await findRelease(commit, build) };
}
