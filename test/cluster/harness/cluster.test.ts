import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { Program, eventually } from '../../../harness/process/program.ts';
import { ClusterUnavailableError } from '../../../harness/cluster/errors.ts';
import { startCluster } from '../../../harness/cluster/server.ts';

test('startCluster throws ClusterUnavailableError if the binaries are missing', async () => {
  vi.stubEnv('KUBEBUILDER_ASSETS', '/nonexistent');
  await expect(startCluster()).rejects.toBeInstanceOf(ClusterUnavailableError);
  vi.unstubAllEnvs();
});

test('stopping a cluster leaves no processes or files behind', async () => {
  const other = await startCluster();
  expect(processesOf(other.directory).length).toBeGreaterThanOrEqual(2);
  await other.stop();
  await eventually('no process to be left', () => processesOf(other.directory).length === 0);
  expect(existsSync(other.directory)).toBe(false);
});

test('a cluster stops and is cleaned up when its parent process is killed with SIGKILL', async () => {
  const cli = Program.spawn(process.execPath, ['harness/cluster/cli.ts'], {});
  const [, directory = ''] = await cli.printed(/logs are in ([^;]+);/);
  expect(processesOf(directory).length).toBeGreaterThanOrEqual(2);
  await cli.end('SIGKILL');
  await eventually('nothing to be left', () => {
    return processesOf(directory).length === 0 && !existsSync(directory);
  });
});

/**
 * Returns the PIDs of all processes whose command line contains the directory. The result includes the watchdog
 * processes of the cluster.
 */
function processesOf(directory: string): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(directory);
      } catch {
        return false;
      }
    });
}
