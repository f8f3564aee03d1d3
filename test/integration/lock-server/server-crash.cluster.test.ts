import { readFileSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { afterEach, expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { childOf, eventually, isAlive, type Program } from '../../../harness/process/program.ts';

const fixture = useFixture();
const SERVES = /^leasehold: serves orders at .*\n$/;
let started: Program[] = [];

afterEach(async () => {
  await Promise.all(started.map((program) => program.end()));
  started = [];
});

/**
 * Starts a lock server whose TTL is longer than any test. A test therefore cannot pass merely because the server's
 * session has expired.
 */
async function startServer(): Promise<{ program: Program; server: number }> {
  const program = fixture().serve('orders', '--ttl', '600s');
  started.push(program);
  await program.printedToStderr(SERVES);
  return { program, server: childOf(program.pid) };
}

function allServedBy(count: number): Promise<unknown> {
  return eventually(`all partitions served by ${count} servers`, async () => {
    const { output } = await fixture().run('ls');
    return new RegExp(`^orders +serving +${count} +16 of 16$`, 'm').test(output);
  });
}

test("given a killed lock server, the supervisor revokes the server's session and restarts the server", async () => {
  const { program, server } = await startServer();
  await startServer();
  await allServedBy(2);
  process.kill(server, 'SIGKILL');
  await program.printedToStderr(/serves orders[^]*serves orders/);
  expect(program.errors).toMatch(/revoked 1 session\(s\)/);
  expect(program.errors).toMatch(
    /^leasehold: the lock server has crashed .* starts again at once$/m,
  );
  expect(childOf(program.pid)).not.toBe(server);
  await allServedBy(2);
  expect(await program.end()).toMatchObject({ code: 0 });
  await allServedBy(1);
});

test('a lock server whose port is in use exits, and is not restarted', async () => {
  const other = createServer().listen(0);
  const port = String((other.address() as AddressInfo).port);
  const { code, errors } = await fixture().serve('taken', '--port', port).finished;
  other.close();
  expect({ code, errors }).toEqual({
    code: 71,
    errors: expect.stringMatching(/^leasehold: cannot listen on this address .*\n$/) as string,
  });
});

test('a lock server shuts down gracefully if SIGTERM reaches both the server and its supervisor', async () => {
  const { program, server } = await startServer();
  process.kill(server, 'SIGTERM');
  const { code, errors } = await program.end();
  expect({ code, errors }).toEqual({ code: 0, errors: expect.stringMatching(SERVES) as string });
  expect((await fixture().run('ls', '--kind', 'session')).output).toBe('');
});

test('a second signal kills an unresponsive lock server', async () => {
  const { program, server } = await startServer();
  process.kill(server, 'SIGSTOP');
  program.child.kill('SIGINT');
  const { code, signal } = await program.end();
  // Two signals that are sent together may be delivered in either order.
  expect(['SIGINT', 143]).toContain(code ?? signal);
  expect(isAlive(server)).toBe(false);
});

test('a lock server shuts down gracefully if its supervisor is killed', async () => {
  const { program, server } = await startServer();
  const environment = readFileSync(`/proc/${server}/environ`, 'utf8');
  expect(await program.end('SIGKILL')).toMatchObject({ signal: 'SIGKILL' });
  await eventually('the end of the server', () => !isAlive(server));
  expect((await fixture().run('ls', '--kind', 'session')).output).toBe('');
  // The killed supervisor could not remove its temporary directory.
  const [, directory = ''] = /LEASEHOLD_SUPERVISOR=\d+:([^\0]+)/.exec(environment) ?? [];
  rmSync(directory, { recursive: true });
});

test('a lock server accepts only as many connections as its memory limit allows', async () => {
  const program = fixture().serve('orders', '--ttl', '600s', '--memory-limit', '144Mi');
  started.push(program);
  const [, port] = await program.printedToStderr(
    /:(\d+); its memory limit allows 185 connections;/,
  );
  let received = '';
  const sockets: TLSSocket[] = [];
  // Open connections until the server refuses one. The limit is 185 connections, but a slow machine may need many more
  // tries. The reason is that the server closes a connection after a few seconds without data.
  while (!received.includes('refused') && sockets.length < 2_000) {
    // The server under test has a self-signed certificate.
    const socket = connect({ host: '127.0.0.1', port: Number(port), rejectUnauthorized: false });
    sockets.push(socket);
    socket.on('data', (bytes: Buffer) => (received += String(bytes))).on('error', () => undefined);
    await new Promise((resolve) => socket.once('secureConnect', resolve).once('close', resolve));
  }
  for (const socket of sockets) socket.destroy();
  expect(received).toContain('the server has 185 connections, which is the limit');
});
