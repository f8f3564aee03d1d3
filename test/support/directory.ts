import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll } from 'vitest';

/**
 * A directory for the tests of one file, or of one `describe`.
 *
 * @returns the path of a name in it
 */
export function useDirectory(): (name?: string) => string {
  let directory = '';
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'leasehold-test-'));
    return () => rm(directory, { recursive: true });
  });
  return (name = '') => join(directory, name);
}
