import { spawn, type ChildProcess } from 'node:child_process';
import { afterEach, expect, it, vi } from 'vitest';
import { superviseCommand } from '../../../src/supervisor/application.ts';
import { superviseServer } from '../../../src/supervisor/supervise-server.ts';
import { FORWARDED_SIGNALS } from '../../../src/cli-runtime/signal-receiver.ts';
import { printMessage } from '../../../src/cli-runtime/stderr.ts';

vi.mock(import('node:child_process'), { spy: true });
vi.mock(import('../../../src/cli-runtime/stderr.ts'), { spy: true });

const listeners = FORWARDED_SIGNALS.map((signal) => ({
  signal,
  before: process.listeners(signal),
}));

afterEach(() => {
  for (const { signal, before } of listeners) {
    for (const listener of process.listeners(signal)) {
      if (!before.includes(listener)) process.off(signal, listener);
    }
  }
});

it('the supervisor keeps running if sending a signal to its command fails with EPERM', async () => {
  const running = superviseCommand(['sleep', '1000'], process.env);
  const child = vi.mocked(spawn).mock.results[0]?.value as ChildProcess;
  for (let signals = 0; signals < 2; signals += 1) child.emit('error', new Error('kill EPERM'));
  child.kill('SIGKILL');
  expect(await running).toBe(137);
});

it('a lock server that crashes at every start is restarted with increasing backoff until SIGTERM', async () => {
  vi.mocked(printMessage).mockImplementation(() => undefined);
  const running = superviseServer(['sh', '-c', 'kill -9 $$'], process.env);
  await vi.waitFor(
    () => {
      const pauses = vi
        .mocked(printMessage)
        .mock.calls.map(([text]) => /starts again (.*)/.exec(text)?.[1]);
      expect(pauses).toEqual(['at once', 'in 0.5 s', 'in 1 s']);
    },
    { timeout: 60_000 },
  );
  process.emit('SIGTERM');
  expect(await running).toBe(0);
});
