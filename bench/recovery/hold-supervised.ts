import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { preloadArguments, strippedArguments } from '../support/strip-types.ts';
import { ROOT } from '../../harness/util/root.ts';

const build = join(ROOT, 'dist', 'index.js');
const program = join(ROOT, 'dist', 'cli', 'main.js');

/** A process that holds a lock under `leasehold run`. */
export interface Holder {
  readonly supervisor: ChildProcess;
  readonly pid: number;
  readonly ended: Promise<unknown>;
}

/** Starts a lock holder under the built `leasehold run`, as in production. */
export async function holdSupervised(
  environment: Record<string, string>,
  lock: string,
): Promise<Holder> {
  const command = [
    'node',
    ...preloadArguments(),
    ...strippedArguments('recovery/holder-program.ts'),
  ];
  const args = [...preloadArguments(), program, 'run', '--', ...command];
  const supervisor = spawn('node', args, {
    cwd: ROOT,
    env: { ...environment, LEASEHOLD_BUILD: build, LEASEHOLD_BENCH_LOCK: lock },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const ended = once(supervisor, 'exit');
  let output = '';
  for await (const text of supervisor.stdout.iterator({ destroyOnReturn: false })) {
    output += String(text);
    const pid = /holding (\d+)/.exec(output)?.[1];
    if (pid !== undefined) return { supervisor, pid: Number(pid), ended };
  }
  throw new Error('the holder has ended');
}
