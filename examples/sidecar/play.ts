import { say, type Stage } from '../stage/stage.ts';
import type { Worker } from '../stage/worker.ts';

const SENDS = /^sends the report of /;

interface Pod {
  readonly name: string;
  readonly sidecar: Worker;
  readonly program: Worker;
}

export async function play(stage: Stage): Promise<void> {
  const first = await startPod(stage, 'reports-1');
  await first.program.printed(SENDS);
  const second = await startPod(stage, 'reports-2');
  await second.program.printed(/^starts$/);

  say(`${first.name} receives SIGTERM: the program first, then the sidecar`);
  first.program.signal('SIGTERM');
  await first.program.finished;
  first.sidecar.signal('SIGTERM');
  await first.sidecar.finished;
  await second.program.printed(SENDS);
}

/** Like the kubelet, starts the program only after the sidecar is ready. */
async function startPod(stage: Stage, name: string): Promise<Pod> {
  const sidecar = await stage.worker(`${name}-sidecar`, {
    program: new URL('../../src/cli/main.ts', import.meta.url),
    words: ['elect', 'reports', '--http', '127.0.0.1:0'],
    environment: { POD_NAME: name, LEASEHOLD_POD_UID: name },
    logsErrors: true,
    onLine: (line) => say(`${name} sidecar: ${line.replace(/^leasehold: /, '')}`),
  });
  const [, port = ''] = await sidecar.printed(/at port (\d+)$/);
  const program = await stage.worker(name, {
    interpreter: ['python3'],
    program: new URL('main.py', import.meta.url),
    environment: { LEADER_URL: `http://127.0.0.1:${port}/pods/${name}/leader` },
    onLine: (line) => say(`${name} program: ${line}`),
  });
  return { name, sidecar, program };
}
