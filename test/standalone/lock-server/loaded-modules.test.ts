import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const url = (path: string): string => new URL(`../../../src/${path}`, import.meta.url).href;

/** Imports the entry points that only take locks, and prints which modules of the lock server's folder are loaded. */
const PROGRAM = `
import { registerHooks } from 'node:module';

const loaded = [];
registerHooks({
  load(url, context, next) {
    if (url.includes('/src/lock-server/server/')) loaded.push(url.split('/').at(-1));
    return next(url, context);
  },
});
await import('${url('index.ts')}');
await import('${url('adapters/redlock/index.ts')}');
await import('${url('adapters/nestjs/index.ts')}');
console.log(JSON.stringify(loaded.sort()));
`;

it('a client loads only the wire format and the transport of the lock server', async () => {
  const args = ['--input-type=module', '--eval', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(JSON.parse(stdout)).toEqual([
    'address.ts',
    'decode.ts',
    'messages.ts',
    'secret.ts',
    'service-names.ts',
    'tls-network.ts',
  ]);
});
