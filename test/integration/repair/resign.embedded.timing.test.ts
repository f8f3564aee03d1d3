import { writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program, childrenOf, eventually } from '../../../harness/process/program.ts';
import { startElector } from '../../../harness/cluster/elector.ts';

const directory = useDirectory();

/** Starts a client-go leader. Its Lease lasts so long that only `--force` can give it to another candidate. */
async function withForeignLeader() {
  const server = await ApiServer.start();
  onTestFinished(() => server.stop());
  const token = server.token({ user: 'go' });
  await writeFile(directory('go'), server.kubeconfig({ token }));
  await writeFile(directory('admin'), server.kubeconfig());
  const elector = await startElector({
    kubeconfigPath: directory('go'),
    namespace: 'default',
    name: 'foreign-leader',
    identity: 'go',
    leaseDurationMilliseconds: 600_000,
    renewDeadlineMilliseconds: 4_000,
    retryPeriodMilliseconds: 500,
  });
  onTestFinished(() => elector.kill());
  await elector.waitFor('started-leading');
  const start = (command: string, ...rest: string[]): Program =>
    Program.start([command, 'foreign-leader', '-n', 'default', ...rest], {
      KUBECONFIG: directory('admin'),
    });
  return { elector, start, stallLeader: () => server.interrupt({ token, kind: 'stall' }) };
}

it('resign reports that a client-go leader ignores the request, and takes a freed Lease back', async () => {
  const { start } = await withForeignLeader();
  const asked = await start('resign', '--yes', '--timeout', '2s').finished;
  expect(asked.code).toBe(76);
  expect(asked.output).toMatch(/NOTE: this Lease is renewed by\s+elector/);
  expect(asked.errors).toMatch(/it has renewed since/);
  const forced = await start('resign', '--yes', '--force').finished;
  expect(forced.code).toBe(76);
  expect(forced.errors).toMatch(
    /go re-acquired the Lease at once, and leads election foreign-leader again/,
  );
});

it('resign --force passes the Lease from a client-go leader to a faster candidate', async () => {
  const { elector, start, stallLeader } = await withForeignLeader();
  const candidate = start(
    'elect',
    '--identity',
    'ours',
    '--',
    'sh',
    '-c',
    'echo "pid $$"; read line',
  );
  await eventually('the campaign', () => childrenOf(candidate.pid).length === 1);
  // Otherwise the leader's next renewal would race with the candidate for the freed Lease.
  const resumeLeader = stallLeader();
  const forced = await start('resign', '--yes', '--force').finished;
  resumeLeader();
  expect(forced.code).toBe(0);
  expect(forced.output).toMatch(/go no longer leads; ours leads now/);
  await candidate.printed(/pid/);
  await elector.waitFor('stopped-leading');
  await candidate.end();
});
