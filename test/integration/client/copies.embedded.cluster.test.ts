import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { buildIfChanged, DIST } from '../../support/built.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program } from '../../../harness/process/program.ts';

const PROGRAM = fileURLToPath(new URL('copies-program.ts', import.meta.url));
const MODULES = fileURLToPath(new URL('../../../node_modules', import.meta.url));

const directory = useDirectory();
let copies: readonly string[];
let server: ApiServer;
let observer: Leasehold;

beforeAll(async () => {
  await buildIfChanged();
  server = await ApiServer.start();
  writeFileSync(directory('kubeconfig'), server.kubeconfig());
  observer = await connectToServer(server);
  // Simulate an application whose dependencies each bundle their own copy of leasehold.
  copies = ['one', 'two', 'three'].map((name) => {
    const copy = directory(name);
    cpSync(DIST, copy, { recursive: true });
    return join(copy, 'index.js');
  });
  symlinkSync(MODULES, directory('node_modules'));
});

afterAll(async () => {
  await observer.close();
  await server.stop();
});

it.each([
  ['unless-handled', 'SIGTERM'],
  ['true', 'SIGTERM'],
  ['true', 'SIGUSR2'],
] as const)(
  'three copies of leasehold in one process, each with the option %s, release all locks on %s',
  async (option, signal) => {
    const program = Program.spawn(process.execPath, [PROGRAM, option, ...copies], {
      KUBECONFIG: directory('kubeconfig'),
    });
    await program.printed(/holds/);
    expect(await program.end(signal)).toMatchObject({ code: null, signal, errors: '' });
    for (const index of copies.keys()) {
      const held = await observer.lock(`lock-${index}`).tryAcquire();
      expect(held?.valid).toBe(true);
      await held?.release();
    }
  },
);
