// @module-tag long
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';

const directory = useDirectory();

async function terminate(host: string) {
  await using server = await ApiServer.start();
  const kubeconfig = directory(host);
  await writeFile(kubeconfig, server.kubeconfig());
  const args = [join(import.meta.dirname, 'host-program.ts'), kubeconfig, 'lock', host];
  const program = Program.spawn(process.execPath, args, {});
  await program.printed(/holds/);
  const { errors } = await program.end('SIGTERM');
  const leases = server.handler.store.list('leases').map(({ metadata }) => metadata.name);
  return { errors, isHeld: leases.includes('lock') };
}

it('warns if the host exits on SIGTERM before the client has closed', async () => {
  const { errors, isHeld } = await terminate('exits');
  expect(errors).toContain('await close() in the shutdown hook of your framework');
  expect(isHeld).toBe(true);
});

it('releases the lock without a warning if the host awaits close() first', async () => {
  expect(await terminate('awaits-close')).toEqual({ errors: '', isHeld: false });
});

it('warns in a worker thread, which releases its lock on a message from the main thread', async () => {
  const { errors, isHeld } = await terminate('worker');
  expect(errors).toContain('releaseOnSignals has no effect in a worker thread');
  expect(isHeld).toBe(false);
});
