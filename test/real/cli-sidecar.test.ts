import { once } from 'node:events';
import { request, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { connect as connectTo } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, test } from 'vitest';
import { readPage } from '../cli/docs-tables.ts';
import { useSharedFixture } from '../cli/fixture.ts';
import { eventually, type Program } from '../cli/program.ts';
import { client, type Client } from './world.ts';

const fixture = useSharedFixture();
let sidecar: Sidecar;
let node: Client;

interface Sidecar {
  readonly program: Program;
  readonly port: string;
}

/** Its ttl outlasts what a busy machine takes. */
async function start(): Promise<Sidecar> {
  const program = fixture().start('sidecar', '--port', '0', '--ttl', '60s');
  const [, port = ''] = await program.said(/127\.0\.0\.1:(\d+)\n/);
  return { program, port };
}

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  [sidecar, node] = await Promise.all([start(), client(cluster, namespace)]);
  return () => node.leasehold.close();
});

interface Options {
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
  readonly to?: Sidecar;
}

/** Asks as a program in another language: `POST /locks/x`. */
async function ask(what: string, { headers = {}, body = '', to = sidecar }: Options = {}) {
  const [method = '', path = ''] = what.split(' ');
  const asking = request({ host: '127.0.0.1', port: to.port, method, path, headers });
  asking.end(body);
  const [answer] = (await once(asking, 'response')) as [IncomingMessage];
  const told = await text(answer);
  const isJson = answer.headers['content-type'] === 'application/json' && told !== '';
  const json = isJson ? (JSON.parse(told) as Record<string, unknown>) : {};
  return { status: answer.statusCode, headers: answer.headers, text: told, json };
}

test('tells the operator that its own end proves nothing about its programs', async () => {
  await ask('POST /locks/relied?id=relied');
  await eventually('a term', async () => (await ask('GET /leader/led')).status === 200);
  const session = (await fixture().mustLease('relied')).spec?.holderIdentity ?? '';
  for (const name of [session, 'led']) {
    const { annotations } = (await fixture().mustLease(name)).metadata;
    expect(annotations).toMatchObject({ 'leasehold.dev/container': '*' });
  }
  await ask('DELETE /locks/relied/relied');
});

test('a program shares a lock with a Node client', async () => {
  const taken = await ask('POST /locks/shared%2Fa?id=first&metadata=%7B%22job%22%3A7%7D');
  expect(taken).toMatchObject({
    status: 200,
    json: { id: 'first', name: 'shared/a', releaseRequested: null },
    headers: { 'leasehold-id': 'first', 'leasehold-fence': taken.json.fence },
  });
  const lock = node.leasehold.lock('shared/a');
  expect(await lock.tryAcquire()).toBeUndefined();
  const { json: status } = await ask('GET /locks/shared%2Fa');
  expect(status).toMatchObject({ held: true, holders: [{ metadata: { job: 7 } }] });
  const next = lock.acquire();
  const news = ask('GET /locks/shared%2Fa/first?wait=4m');
  await lock.requestRelease({ reason: 'a deployment' });
  expect((await news).json.releaseRequested).toMatch(/a deployment/);
  expect(await ask('DELETE /locks/shared%2Fa/first')).toMatchObject({ status: 200 });
  const held = await next;
  expect(held.fence).toBeGreaterThan(BigInt(taken.json.fence as string));

  expect(await ask('POST /locks/shared%2Fa?wait=0')).toMatchObject({
    ...{ status: 423, json: { code: 'TIMEOUT' } },
  });
  const body = JSON.stringify({ id: 'second', wait: '4m', hold: 60_000 });
  const again = ask('POST /locks/shared%2Fa', { body, headers: { accept: 'text/plain' } });
  await eventually('its wait', async () => (await lock.status()).waiting === 1);
  await held.release();
  expect((await again).text).toMatch(/^[1-9]\d*\n$/);
  expect(await ask('PUT /locks/shared%2Fa/second')).toMatchObject({ status: 200 });
  await ask('DELETE /locks/shared%2Fa/second');
});

test('a program that gives up leaves the queue', async () => {
  const held = await node.leasehold.lock('left').acquire();
  const asking = request({ port: sidecar.port, method: 'POST', path: '/locks/left?wait=4m' });
  asking.on('error', () => undefined);
  asking.end();
  const waiting = async () => (await node.leasehold.lock('left').status()).waiting;
  await eventually('its wait', async () => (await waiting()) === 1);
  asking.destroy();
  await eventually('its end', async () => (await waiting()) === 0);
  await held.release();
});

test('tells who leads, and stands for the election itself', async () => {
  const answer = await eventually('a leader', async () => {
    const told = await ask('GET /leader/reports');
    return told.status === 200 ? told : undefined;
  });
  expect(answer.json.name).not.toBe('');
  const asText = await ask('GET /leader/reports', { headers: { accept: 'text/plain' } });
  expect(asText.text).toBe('leads\n');
  expect((await fixture().mustLease('reports')).spec?.holderIdentity).toBeTruthy();
});

test('describes itself', async () => {
  const { json } = await ask('GET /openapi.json');
  expect(json).toEqual(JSON.parse(readPage('docs/openapi.json')));
  expect(await ask('GET /healthz')).toMatchObject({ status: 200, text: 'ok\n' });
});

describe('refuses', () => {
  test.each([
    [400, 'INVALID_ARGUMENT', 'POST /locks/x', { body: 'hold=30s' }],
    [403, 'FORBIDDEN', 'GET /healthz', { headers: { host: 'attacker.example' } }],
    [403, 'FORBIDDEN', 'POST /locks/x', { headers: { origin: 'http://localhost:7117' } }],
    [403, 'FORBIDDEN', 'GET /leader/x', { headers: { 'sec-fetch-site': 'cross-site' } }],
    [404, 'INVALID_ARGUMENT', 'GET /lock/x', {}],
    [405, 'INVALID_ARGUMENT', 'PUT /locks/x', {}],
    [413, 'INVALID_ARGUMENT', 'POST /locks/x', { body: ' '.repeat(5_000_000) }],
    [431, 'INVALID_ARGUMENT', `GET /locks/${'x'.repeat(20_000)}`, {}],
  ])('with %i and %s', async (status, code, what, options: Options) => {
    const refused = await ask(what, options);
    expect(refused).toMatchObject({ status, json: { code } });
    expect(refused.json.message).toMatch(/\w+ \w+/);
  });

  test('with text, if the program asks for it', async () => {
    const headers = { accept: 'text/plain' };
    expect((await ask('PUT /locks/x/unknown', { headers })).text).toMatch(/^LOST: .*\n$/);
  });

  test('what is no HTTP', async () => {
    const socket = connectTo(Number(sidecar.port), '127.0.0.1');
    socket.write('lock x\r\n\r\n');
    expect(await text(socket)).toMatch(/^HTTP\/1\.1 400 .*"code":"INVALID_ARGUMENT"/s);
  });

  test('a port that is in use', async () => {
    const ended = await fixture().run('sidecar', '--port', sidecar.port);
    expect(ended).toMatchObject({ code: 71, output: '' });
    expect(ended.errors).toMatch(/^leasehold: cannot serve at this address .*EADDRINUSE.*\n$/);
  });
});

test('told to end, it takes no locks, and ends when programs have released theirs', async () => {
  const to = await start();
  await ask('POST /locks/ending?id=a&hold=4m', { to });
  const news = ask('GET /locks/ending/a?wait=4m', { to });
  to.program.child.kill('SIGTERM');
  expect((await news).json.releaseRequested).toBe('the sidecar ends');
  expect(await ask('POST /locks/other', { to })).toMatchObject({
    ...{ status: 503, json: { code: 'CLOSED' }, headers: { 'retry-after': '1' } },
  });
  expect(await ask('PUT /locks/ending/a', { to })).toMatchObject({ status: 200 });
  await ask('DELETE /locks/ending/a', { to });
  expect(await to.program.finished).toMatchObject({ code: 0, output: '' });
  const held = await node.leasehold.lock('ending').tryAcquire();
  expect(held?.valid).toBe(true);
});

test('a second signal ends it at once', async () => {
  const to = await start();
  await ask('POST /locks/twice?id=a&hold=4m', { to });
  to.program.child.kill('SIGINT');
  await eventually('its end', async () => (await ask('POST /locks/other', { to })).status === 503);
  expect(await to.program.end()).toMatchObject({ code: 143 });
});
