/** Runs the README's examples that take the lock `invoices`, each in its own process. */
import { writeFile } from 'node:fs/promises';
import { delimiter, resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { commandOn } from '../../../harness/docs/commands.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { connect } from '../../../src/index.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import { createProject } from './project.ts';

const directory = useDirectory();

beforeAll(async () => {
  await createProject(directory());
  const server = await ApiServer.start();
  await writeFile(directory('kubeconfig'), server.kubeconfig());
  return () => server.stop();
});

/** Expects the command to wait while the test holds the lock, and then to print `sent` and exit. */
async function expectTakesTurn(command: string, environment = {}): Promise<void> {
  await using leasehold = await connect({ kubeconfig: directory('kubeconfig'), ttl: LONG_TTL });
  const lock = leasehold.lock('invoices');
  const held = await lock.acquire();
  const program = Program.spawn('sh', ['-c', `cd "$0" && ${command}`, directory()], {
    KUBECONFIG: directory('kubeconfig'),
    PATH: `${directory('node_modules/.bin')}${delimiter}${process.env.PATH ?? ''}`,
    ...environment,
  });
  await expect.poll(async () => (await lock.status()).waiting).toBe(1);
  expect(program.output).toBe('');
  await held.release();
  expect(await program.finished).toMatchObject({ code: 0, output: 'sent\n' });
}

test("the README's Node program waits for the lock", async () => {
  const work = "const sendOpenInvoices = async () => console.log('sent');\n";
  await writeFile(directory('app.mjs'), work + codeBlockWith('README.md', "lock('invoices')"));
  await expectTakesTurn('node app.mjs');
});

test("the README's exec command waits for the same lock", async () => {
  await writeFile(directory('send-invoices'), '#!/bin/sh\necho sent\n', { mode: 0o755 });
  await expectTakesTurn(commandOn('README.md', 'leasehold exec'));
});

needs(installed('python3')).test(
  "the README's Python program waits for the same lock",
  async () => {
    const port = String(await freePort());
    const sidecar = Program.start(['sidecar', '--port', port], {
      KUBECONFIG: directory('kubeconfig'),
    });
    await sidecar.printedToStderr(/listening at/);
    const work = 'def send_invoices(): print("sent")\n';
    await writeFile(directory('app.py'), work + codeBlockWith('README.md', 'leasehold.Client()'));
    await expectTakesTurn('python3 -B app.py', {
      LEASEHOLD_URL: `http://127.0.0.1:${port}`,
      PYTHONPATH: resolve('clients/python'),
    });
    await sidecar.end();
  },
);
