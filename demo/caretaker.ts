import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { signal } from '../harness/process/child.ts';
import type { FromCaretaker, ToCaretaker } from './messages.ts';
import { RESTORE } from './screen-codes.ts';

/**
 * The process that cleans up if the demo is killed. This process kills the workers, because a frozen worker would never
 * notice that the demo is gone. It also removes the temporary directory and restores the terminal.
 *
 * When the demo exits, the operating system closes the IPC channel, which triggers the cleanup. This process runs in
 * its own Unix session, so it does not receive signals for the demo's process group or terminal.
 *
 * If this process and the demo are killed at once, the workers exit when their own IPC channels close. The directory
 * then remains, and a frozen worker remains until it receives SIGCONT.
 */

const workers = new Set<number>();
const directory = mkdtempSync(join(tmpdir(), 'leasehold-demo-'));

process.on('message', ({ type, pid }: ToCaretaker) => {
  if (type === 'started') workers.add(pid);
  else workers.delete(pid);
});

process.on('disconnect', () => {
  for (const pid of workers) signal(pid, 'SIGKILL');
  rmSync(directory, { recursive: true, force: true });
  // After a normal shutdown no workers are left, and the demo restores the screen itself.
  if (process.stdout.isTTY && workers.size > 0) process.stdout.write(RESTORE);
  process.exit();
});

for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => undefined);
process.title = 'leasehold-demo-caretaker';
process.send?.({ directory } satisfies FromCaretaker);
