import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { CommandProcesses, ownOrigin } from '../../../src/supervisor/watchdog/command-processes.ts';

/** Ends a command that handles no signals, and returns the first signal that the command received. */
async function firstSignal(isLate: () => boolean): Promise<NodeJS.Signals | null> {
  const child = spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  if (child.pid === undefined) throw new Error('the command did not start');
  await Promise.all([
    once(child, 'exit'),
    new CommandProcesses(child.pid, ownOrigin()).end(isLate),
  ]);
  return child.signalCode;
}

test('a command gets SIGTERM before its deadline', async () => {
  expect(await firstSignal(() => false)).toBe('SIGTERM');
});

test('a command gets SIGKILL without SIGTERM after its deadline', async () => {
  expect(await firstSignal(() => true)).toBe('SIGKILL');
});

test('a command gets no SIGTERM if its deadline passes during the search for its processes', async () => {
  let checks = 0;
  expect(await firstSignal(() => (checks += 1) > 1)).toBe('SIGKILL');
});
