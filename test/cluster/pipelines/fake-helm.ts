import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, printIfAliveCommand, type Program } from '../../../harness/process/program.ts';
import type { Runner } from './runner.ts';

export interface FakeHelm {
  /** Returns what has happened so far: `started`, each signal, and `cleaned` or `finished`. */
  events(): string[];
  /** Resolves with the PID once the tool handles signals. */
  started(): Promise<number>;
  /** Ends the upgrade or the cleanup. */
  finish(): Promise<void>;
  /** Queues a run for the lock. Its output is `next`, preceded by `alive` if the tool still runs. */
  queueNextRun(lock: string): Promise<Program>;
}

/**
 * Installs a stand-in for Helm. As with Helm, the first SIGINT or SIGTERM starts a cleanup, further ones change nothing,
 * and SIGHUP kills it.
 *
 * @param cleanupMs - by default, the cleanup lasts until `finish` is called
 */
export async function installFakeHelm(runner: Runner, cleanupMs = Infinity): Promise<FakeHelm> {
  await runner.write(
    'bin/helm',
    `#!${process.execPath}
const fs = require('node:fs');
const record = (event) => fs.appendFileSync('helm.log', event + '\\n');
let cleanupEnd;
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => {
    record(signal);
    cleanupEnd ??= performance.now() + ${cleanupMs};
  });
setInterval(() => {
  if (!fs.existsSync('finish') && !(performance.now() >= cleanupEnd)) return;
  record(cleanupEnd ? 'cleaned' : 'finished');
  process.exit(cleanupEnd ? 1 : 0);
}, 50);
fs.writeFileSync('helm.pid', String(process.pid));
record('started');
`,
  );
  const read = (name: string): string => {
    const path = join(runner.directory, name);
    return existsSync(path) ? readFileSync(path, 'utf8') : '';
  };
  const events = (): string[] => read('helm.log').split('\n').slice(0, -1);
  const started = async (): Promise<number> => {
    await eventually('the start of the tool', () => events().includes('started'));
    return Number(read('helm.pid'));
  };
  return {
    events,
    started,
    finish: () => runner.write('finish', ''),
    async queueNextRun(lock) {
      const check = `${printIfAliveCommand(await started())}; echo next`;
      const next = runner.start(`leasehold exec ${lock} -- sh -c "${check}"`);
      await runner.untilWaiters(lock, 1);
      return next;
    },
  };
}
