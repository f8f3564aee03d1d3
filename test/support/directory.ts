import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll } from 'vitest';

/**
 * Creates a temporary directory for the tests of one file or one `describe`.
 *
 * @returns a function that resolves a file name in that directory
 */
export function useDirectory(): (name?: string) => string {
  let directory = '';
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'leasehold-test-'));
    return () => rm(directory, { recursive: true });
  });
  return (name = '') => join(directory, name);
}
