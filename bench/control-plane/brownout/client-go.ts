import { createInterface } from 'node:readline';
import { findClientGoProgram } from '../../../harness/cluster/binaries.ts';
import { SupervisedProcess } from '../../../harness/process/process.ts';
import { RENEWAL_INTERVAL_MS, type Group, type GroupOptions, type Status } from './group.ts';

/** Starts client-go leaders and their standbys in one process. */
export async function startClientGo(
  stack: AsyncDisposableStack,
  { kubeconfig, namespace, size, standbys }: GroupOptions,
): Promise<Group> {
  const fleet = await SupervisedProcess.start({
    command: await findClientGoProgram('elector-fleet'),
    arguments: [
      `--kubeconfig=${kubeconfig}`,
      `--namespace=${namespace}`,
      `--leases=${size}`,
      `--candidates=${size * (1 + standbys)}`,
      `--ramp-up=${RENEWAL_INTERVAL_MS}ms`,
    ],
  });
  stack.defer(() => fleet.end());
  const { stdin, stdout, stderr } = fleet.child;
  if (!stdin || !stdout || !stderr) throw new Error('the client-go fleet has no pipes');
  let lastLog = '';
  stderr.setEncoding('utf8').on('data', (text: string) => (lastLog = text));
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return {
    name: 'client-go',
    size,
    async status() {
      stdin.write('\n');
      const line = await lines.next();
      if (line.done) throw new Error(`the client-go fleet has exited: ${lastLog}`);
      return JSON.parse(line.value) as Status;
    },
  };
}
