import { expect, onTestFinished } from 'vitest';
import { childIdsOf, listWithPs, stateOf } from '../../../harness/process/process-table.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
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
