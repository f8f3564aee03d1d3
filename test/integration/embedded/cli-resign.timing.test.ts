import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program, childrenOf, eventually } from '../../../harness/process/program.ts';
import { startElector } from '../../../harness/cluster/elector.ts';

const directory = useDirectory();
const TIMES = ['--lease-duration', '6s', '--renew-deadline', '4s', '--retry-period', '500ms'];

it('resign --force takes the Lease from a client-go leader that ignores resign requests', async () => {
  await using server = await ApiServer.start();
  const kubeconfigPath = directory('kubeconfig');
  await writeFile(kubeconfigPath, server.kubeconfig());
  const namespace = 'default';
  const start = (...[command = '', ...rest]: string[]): Program =>
    Program.start([command, '-n', namespace, ...rest], { KUBECONFIG: kubeconfigPath });
  await using elector = await startElector({
    kubeconfigPath,
    namespace,
    name: 'foreign-leader',
    identity: 'go',
    leaseDurationMilliseconds: 6_000,
    renewDeadlineMilliseconds: 4_000,
    retryPeriodMilliseconds: 500,
  });
  await elector.waitFor('started-leading');
  const asked = await start('resign', 'foreign-leader', '--yes', '--timeout', '2s').finished;
  expect(asked.code).toBe(76);
  expect(asked.output).toMatch(/NOTE: this Lease is renewed by\s+elector/);
  expect(asked.errors).toMatch(/it has renewed since/);
  const words = ['elect', 'foreign-leader', ...TIMES, '--identity', 'ours'];
  const candidate = start(...words, '--', 'sh', '-c', 'echo "pid $$"; read line');
  await eventually('the campaign', () => childrenOf(candidate.pid).length === 1);
  const forced = await start('resign', 'foreign-leader', '--yes', '--force').finished;
  if (forced.code === 0) {
    expect(forced.output).toMatch(/go no longer leads; ours leads now/);
    await candidate.printed(/pid/);
    await elector.waitFor('stopped-leading');
  } else {
    // The test tolerates this race: the old leader acquired the freed Lease again before the new candidate saw the free
    // Lease.
    expect(forced).toMatchObject({ code: 76 });
    expect(forced.errors).toMatch(
      /go re-acquired the Lease at once, and leads election foreign-leader again/,
    );
  }
  await candidate.end();
});
