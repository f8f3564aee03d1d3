import { readFile } from 'node:fs/promises';
import { onTestFinished } from 'vitest';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { useFixture } from '../../support/fixture.ts';
import { eventually, Program as Command } from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';
import {
  testGuarantees,
  type Fault,
  type Program,
  type ProgramOptions,
} from '../../standalone/contract/guarantees.ts';

const LOCK = 'invoices';
const EXIT_LOST = 79;
const fixture = useFixture();

/**
 * Returns a shell script that exits when it reads a line. The script and its children hold a `flock` on a file, so that
 * a second script can detect an overlap.
 */
function script(file: string, ignoresAbort: boolean): string {
  return `
    exec 9>'${file}.lock'
    flock -n 9 && overlaps=false || overlaps=true
    trap 'echo aborted; ${ignoresAbort ? 'while :; do sleep 1; done' : 'sleep 1; exit'}' TERM
    echo "started $LEASEHOLD_FENCE $overlaps"
    read -r line`;
}

async function start(
  resource: string,
  { expires = false, ignoresAbort = false }: ProgramOptions = {},
): Promise<Program> {
  const { cluster, namespace, file } = fixture();
  const proxy = await FaultProxy.start([Number(new URL(cluster.url).port)]);
  const kubeconfig = await readFile(cluster.kubeconfigPath, 'utf8');
  const url = `https://127.0.0.1:${proxy.port}`;
  const waitersBefore = await fixture().waiters(LOCK);
  const flags = ['-n', namespace, '--ttl', expires ? '10s' : '10m'];
  const command = Command.start(
    ['exec', LOCK, ...flags, '--', 'sh', '-c', script(resource, ignoresAbort)],
    { KUBECONFIG: await file(kubeconfig.replaceAll(cluster.url, url)) },
  );
  onTestFinished(async () => {
    await command.end('SIGKILL');
    proxy.close();
  });
  const started = command
    .printed(/started (\d+) (true|false)\n/)
    .then(([, fence = '', overlaps]) => ({ fence: BigInt(fence), overlaps: overlaps === 'true' }));
  await eventually(
    'the command to start or to wait',
    async () => command.output !== '' || (await fixture().waiters(LOCK)) > waitersBefore,
  );
  return {
    started,
    outcome: command.finished.then(({ code }) =>
      code === 0 ? 'done' : code === EXIT_LOST ? 'lost' : 'failed',
    ),
    finish: () => command.write('done\n'),
    inject: (fault) => inject(fault, command, proxy),
  };
}

async function inject(fault: Fault, command: Command, proxy: FaultProxy): Promise<void> {
  switch (fault) {
    case 'a stall':
      command.child.kill('SIGSTOP');
      await command.printed(/aborted/);
      command.child.kill('SIGCONT');
      break;
    case 'a network outage':
    case 'a network outage and a shutdown':
      proxy.cut();
      await command.printed(/aborted/);
      proxy.heal();
      if (fault !== 'a network outage') command.child.kill('SIGTERM');
      break;
    case 'a forced Pod deletion': {
      const lock = await fixture().mustLease(LOCK);
      await fixture().deleteLease(lock.spec?.holderIdentity ?? '');
      break;
    }
    case 'a shutdown':
      command.child.kill('SIGTERM');
      break;
    case 'a crash':
      command.child.kill('SIGKILL');
  }
}

needs(installed('flock', 'util-linux')).describe('leasehold exec', () => {
  testGuarantees(async () => {
    const resource = await fixture().file('');
    return { start: (options) => start(resource, options), until: (promise) => promise };
  });
});
