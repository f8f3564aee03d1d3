import { spawnSync } from 'node:child_process';
import { expect, onTestFinished } from 'vitest';
import { childIdsOf, listWithPs, stateOf } from '../../../harness/process/process-table.ts';
import {
  Program,
  eventually,
  isAlive,
  printIfAliveCommand,
} from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';

needs(installed('ps', 'procps')).test(
  'ps reports the parent and the state of a process',
  async () => {
    const program = Program.spawn('cat', [], {});
    onTestFinished(async () => {
      await program.end('SIGKILL');
    });
    const { pid } = program;
    program.child.kill('SIGSTOP');
    await eventually('the stop', () => stateOf(pid) === 'T');
    expect(listWithPs()).toContainEqual({ pid, parent: process.pid, state: 'T' });
    expect(childIdsOf(process.pid)).toContain(pid);
  },
);

const PROCFS = { description: 'the /proc of Linux', isMet: process.platform === 'linux' };

needs(PROCFS, installed('python3')).test(
  'a process is alive until its last thread has exited',
  async () => {
    const script = `import ctypes, signal, threading
threading.Thread(target=signal.pause).start()
ctypes.CDLL(None).pthread_exit(None)`;
    const program = Program.spawn('python3', ['-c', script], {});
    onTestFinished(async () => {
      await program.end('SIGKILL');
    });
    const { pid } = program;
    const probe = (): string => spawnSync('sh', ['-c', printIfAliveCommand(pid)]).stdout.toString();
    await eventually('the exit of the main thread', () => stateOf(pid) === 'Z');
    expect([isAlive(pid), probe()]).toEqual([true, 'alive\n']);
    await program.end('SIGKILL');
    expect([isAlive(pid), probe()]).toEqual([false, '']);
  },
);
