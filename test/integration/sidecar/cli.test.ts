import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, request, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { connect as connectTo, type AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { client, type Client } from '../../../harness/cluster/helpers.ts';
import { withLongId } from '../../standalone/support/world/sidecars.ts';

const fixture = useSharedFixture();
let sidecar: Sidecar;
let node: Client;

interface Sidecar {
  readonly program: Program;
  readonly port: string;
}

/** Starts a sidecar with a TTL that is long enough for a busy machine. */
async function start(): Promise<Sidecar> {
  const program = fixture().start('sidecar', '--port', '0', '--ttl', '60s');
  const [, port = ''] = await program.printedToStderr(/127\.0\.0\.1:(\d+)\n/);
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

/** Sends an HTTP request to the sidecar. `what` is the method and the path, such as `POST /locks/x`. */
async function send(what: string, { headers = {}, body = '', to = sidecar }: Options = {}) {
  const [method = '', path = ''] = withLongId(what).split(' ');
  const outgoing = request({ host: '127.0.0.1', port: to.port, method, path, headers });
  outgoing.end(body);
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  const responseText = await text(response);
  const isJson = response.headers['content-type'] === 'application/json' && responseText !== '';
  const json = isJson ? (JSON.parse(responseText) as Record<string, unknown>) : {};
  return { status: response.statusCode, headers: response.headers, text: responseText, json };
}

test('the metrics port reports holders, responses, leaders and runs, and serves no locks', async () => {
  const program = fixture().start('sidecar', '--port', '0', '--metrics-port', '0', '--ttl', '60s');
  const [, metricsPort = '', port = ''] = await program.printedToStderr(
    /metrics at port (\d+)\n.*127\.0\.0\.1:(\d+)\n/,
  );
  const metrics = { to: { program, port: metricsPort } };
  await send('POST /locks/counted?id=counted', { to: { program, port } });
  expect((await send('GET /metrics', metrics)).text.split('\n')).toEqual(
    expect.arrayContaining([
      'leasehold_sidecar_holders 1',
      'leasehold_sidecar_waiters 0',
      'leasehold_sidecar_responses_total{code="200"} 1',
      'leasehold_sidecar_lock_wait_seconds_count 1',
    ]),
  );
  expect((await send('POST /locks/remote?id=remote', metrics)).status).toBe(404);
  await send('DELETE /locks/counted/counted', { to: { program, port } });
  const leading = 'leasehold_election_leading{leasehold_election="counted-leader"}';
  await send('POST /elections/counted-leader?id=term', { to: { program, port } });
  expect((await send('GET /metrics', metrics)).text).toContain(`${leading} 1\n`);
  await send('DELETE /elections/counted-leader/term', { to: { program, port } });
  await send('POST /jobs/counted-job?id=run&every=1h&atMost=10m', { to: { program, port } });
  const headers = { 'leasehold-outcome': 'failed' };
  await send('DELETE /jobs/counted-job/run', { to: { program, port }, headers });
  await expect
    .poll(async () => (await send('GET /metrics', metrics)).text.split('\n'))
    .toEqual(
      expect.arrayContaining([
        `${leading} 0`,
        'leasehold_job_run_seconds_count{leasehold_job="counted-job",leasehold_outcome="failed",error_type="failed"} 1',
      ]),
    );
  expect(await program.end()).toMatchObject({ code: 0 });
});

test('the sidecar sets the container annotation to `*`, so its own exit does not make the operator free its locks', async () => {
  await send('POST /locks/relied?id=relied');
  await eventually('a term', async () => (await send('GET /leader/led')).status === 200);
  const session = (await fixture().mustLease('relied')).spec?.holderIdentity ?? '';
  for (const name of [session, 'led']) {
    const { annotations } = (await fixture().mustLease(name)).metadata;
    expect(annotations).toMatchObject({ 'leasehold.dev/container': '*' });
  }
  await send('DELETE /locks/relied/relied');
});

test('an HTTP client of the sidecar and a Node client contend for the same lock', async () => {
  const [first, second] = [randomUUID(), randomUUID()];
  const taken = await send(`POST /locks/shared%2Fa?id=${first}&metadata=%7B%22job%22%3A7%7D`);
  expect(taken).toMatchObject({
    status: 200,
    json: { id: first, name: 'shared/a', releaseRequested: null },
    headers: { 'leasehold-id': first, 'leasehold-fence': taken.json.fence },
  });
  const lock = node.leasehold.lock('shared/a');
  expect(await lock.tryAcquire()).toBeUndefined();
  const { json: status } = await send('GET /locks/shared%2Fa');
  expect(status).toMatchObject({ held: true, holders: [{ metadata: { job: 7 } }] });
  const next = lock.acquire();
  const longPoll = send(`GET /locks/shared%2Fa/${first}?wait=4m`);
  await lock.requestRelease({ reason: 'a deployment' });
  expect((await longPoll).json.releaseRequested).toMatch(/a deployment/);
  expect(await send(`DELETE /locks/shared%2Fa/${first}`)).toMatchObject({ status: 200 });
  const held = await next;
  expect(held.fence).toBeGreaterThan(BigInt(taken.json.fence as string));

  expect(await send('POST /locks/shared%2Fa?wait=0')).toMatchObject({
    status: 423,
    json: { code: 'TIMEOUT' },
  });
  const body = JSON.stringify({ id: second, wait: '4m', hold: '1m' });
  const again = send('POST /locks/shared%2Fa', { body, headers: { accept: 'text/plain' } });
  await eventually('its wait', async () => (await lock.status()).waiting === 1);
  await held.release();
  expect((await again).text).toMatch(/^[1-9]\d*\n$/);
  expect(await send(`PUT /locks/shared%2Fa/${second}`)).toMatchObject({ status: 200 });
  await send(`DELETE /locks/shared%2Fa/${second}`);
});

test('an HTTP client that disconnects is removed from the queue', async () => {
  const held = await node.leasehold.lock('left').acquire();
  const outgoing = request({ port: sidecar.port, method: 'POST', path: '/locks/left?wait=4m' });
  outgoing.on('error', () => undefined);
  outgoing.end();
  const waiting = async () => (await node.leasehold.lock('left').status()).waiting;
  await eventually('its wait', async () => (await waiting()) === 1);
  outgoing.destroy();
  await eventually('its end', async () => (await waiting()) === 0);
  await held.release();
});

test('GET /leader makes the sidecar a candidate and returns the leader', async () => {
  const response = await send('GET /leader/reports');
  expect(response.status).toBe(200);
  expect(response.json.name).not.toBe('');
  const asText = await send('GET /leader/reports', { headers: { accept: 'text/plain' } });
  expect(asText.text).toBe('leads\n');
  expect((await fixture().mustLease('reports')).spec?.holderIdentity).toBeTruthy();
});

test('a Node client skips a scheduled run of a job that an HTTP client has already performed', async () => {
  const started = await send('POST /jobs/yearly?id=run&cron=0+0+1+1+*&atMost=10m&hold=4m');
  expect(started).toMatchObject({
    status: 200,
    headers: { 'leasehold-tick': started.json.tick, 'leasehold-try-number': '1' },
  });
  expect(await send('DELETE /jobs/yearly/run')).toMatchObject({ status: 200 });
  const job = node.leasehold.job('yearly', { cron: '0 0 1 1 *', atMost: '10m' });
  expect(await job.tryRun(() => 'ran')).toBeUndefined();
});

test('a lock acquired with atLeast stays unavailable after its holder has released it', async () => {
  const take = 'POST /locks/once?wait=0&atLeast=1h';
  const { json } = await send(take);
  expect(await send(`DELETE /locks/once/${String(json.id)}`)).toMatchObject({ status: 200 });
  expect(await send(take)).toMatchObject({ status: 423 });
});

describe('control characters in names and errors are escaped', () => {
  const raw = 'import \u001b[31mfailed\nleasehold: forged';
  /** `exec` refuses a name with a line break. */
  const coloured = 'import \u001b[31mfailed';

  test('in the log of the sidecar', async () => {
    await send('POST /jobs/escaped?id=escaped&every=1h&atMost=10m');
    await send(`DELETE /jobs/escaped/escaped?outcome=failed&error=${encodeURIComponent(raw)}`);
    const [, logged] = await sidecar.program.printedToStderr(/job escaped has failed: (.*)\n/);
    expect(logged).toBe(String.raw`import \u{1b}[31mfailed\u{a}leasehold: forged`);
  });

  test.each([
    ['a taken lock', ['--try', coloured]],
    ['a timeout', ['--timeout', '1s', coloured]],
    ['an invalid option', ['--metadata', raw, 'x']],
  ])('in the error of exec for %s', async (_, words) => {
    await using held = await node.leasehold.lock(coloured).acquire();
    const { errors } = await fixture().run('exec', ...words, '--', 'true');
    expect(held.valid).toBe(true);
    expect(errors).toContain(String.raw`import \u{1b}[31mfailed`);
    expect(errors).not.toMatch(/^leasehold: forged/m);
  });
});

describe('in a Pod that cannot reach the API server yet', () => {
  async function startCutOff(...words: string[]) {
    const { cluster, namespace, file } = fixture();
    const proxy = await FaultProxy.start([Number(new URL(cluster.url).port)]);
    onTestFinished(() => proxy.close());
    proxy.cut();
    const url = new URL(cluster.url);
    url.port = String(proxy.port);
    const kubeconfig = await file(cluster.kubeconfig().replace(cluster.url, url.origin));
    const env = {
      KUBERNETES_SERVICE_HOST: url.hostname,
      KUBERNETES_SERVICE_PORT: url.port,
      LEASEHOLD_POD_UID: 'own',
    };
    const program = Program.start([...words, '-n', namespace, '--kubeconfig', kubeconfig], env);
    await program.printedToStderr(/starting without a permission check/);
    const [, port = ''] = await program.printedToStderr(/(?:listening|serving) .*[: ](\d+)\n/);
    expect(await Program.start(['probe', '--port', port], env).finished).toMatchObject({ code: 0 });
    return { proxy, to: { program, port } };
  }

  test('the sidecar passes its probe, and requests wait or fail with the cause', async () => {
    const { proxy, to } = await startCutOff('sidecar', '--port', '0', '--ttl', '60s');
    const waiting = send('POST /locks/early?id=early&wait=4m', { to });
    expect(await send('POST /locks/brief?wait=1s', { to })).toMatchObject({
      status: 503,
      json: { code: 'API_UNREACHABLE' },
    });
    proxy.heal();
    expect(await waiting).toMatchObject({ status: 200 });
    await send('DELETE /locks/early/early', { to });
    expect(await to.program.end()).toMatchObject({ code: 0 });
  });

  test(
    '`elect --http` passes its probe, and leads once the API server responds',
    { tags: 'long' },
    async () => {
      const { proxy, to } = await startCutOff('elect', 'first', '--http', '127.0.0.1:0');
      expect(await send('GET /leader', { to })).toMatchObject({ status: 503 });
      proxy.heal();
      await eventually(
        'a term',
        async () => (await fixture().lease('first'))?.spec?.holderIdentity,
      );
      expect(await to.program.end()).toMatchObject({ code: 0 });
    },
  );
});

describe('Pods that share localhost', () => {
  const probe = (uid: string, port: string) =>
    Program.start(['probe'], { LEASEHOLD_POD_UID: uid, LEASEHOLD_SIDECAR_PORT: port }).finished;

  test.each([
    ['sidecar', '--port', '0'],
    ['elect', 'probed', '--http', '127.0.0.1:0'],
  ])(
    'the health probe of `leasehold %s` passes only for a process in the same Pod',
    { tags: 'long' },
    async (...words) => {
      const { namespace, environment } = fixture();
      const program = Program.start([...words, '-n', namespace], {
        ...environment,
        LEASEHOLD_POD_UID: 'own',
      });
      const [, port = ''] = await program.printedToStderr(/(?:127\.0\.0\.1:|at port )(\d+)\n/);
      const [own, other] = await Promise.all([probe('own', port), probe('other', port)]);
      expect(own).toMatchObject({ code: 0, errors: '' });
      expect(other.code).toBe(1);
      expect(other.errors).toContain('belongs to the sidecar of Pod own');
      await program.end();
    },
  );

  test('the health probe fails if an unrelated HTTP server responds with 200 on the port', async () => {
    await using server = createServer((_, response) => void response.end('ok')).listen(
      0,
      '127.0.0.1',
    );
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    expect(await probe('own', String(port))).toMatchObject({ code: 1 });
  });

  test(
    'after a port conflict with a sidecar of another namespace, the sidecar rejects requests without a Pod UID',
    { tags: 'long' },
    async () => {
      const to = await start();
      const words = ['sidecar', '--port', to.port, '-n', 'default'];
      expect(await Program.start(words, fixture().environment).finished).toMatchObject({
        code: 71,
      });
      expect(await send('POST /locks/stranger', { to })).toMatchObject({ status: 421 });
      await to.program.end();
    },
  );
});

test('the sidecar serves its OpenAPI document and /healthz', async () => {
  const { json } = await send('GET /openapi.json');
  expect(json).toEqual(JSON.parse(readPage('src/sidecar/openapi.json')));
  expect(await send('GET /healthz')).toMatchObject({ status: 200, text: 'ok\n' });
});

describe('the sidecar rejects', () => {
  test.each([
    [400, 'INVALID_ARGUMENT', 'POST /locks/x', { body: 'hold=30s' }],
    [403, 'FORBIDDEN', 'GET /healthz', { headers: { host: 'attacker.example' } }],
    [403, 'FORBIDDEN', 'POST /locks/x', { headers: { origin: 'http://localhost:7117' } }],
    [403, 'FORBIDDEN', 'GET /leader/x', { headers: { 'sec-fetch-site': 'cross-site' } }],
    [404, 'INVALID_ARGUMENT', 'GET /lock/x', {}],
    [405, 'INVALID_ARGUMENT', 'PUT /locks/x', {}],
    [413, 'INVALID_ARGUMENT', 'POST /locks/x', { body: ' '.repeat(5_000_000) }],
    [431, 'INVALID_ARGUMENT', `GET /locks/${'x'.repeat(20_000)}`, {}],
  ])('a bad request with status %i and code %s', async (status, code, what, options: Options) => {
    const refused = await send(what, options);
    expect(refused).toMatchObject({ status, json: { code } });
    expect(refused.json.message).toMatch(/\w+ \w+/);
  });

  test('a bad request with a plain-text error if the client accepts text/plain', async () => {
    const headers = { accept: 'text/plain' };
    expect((await send('PUT /locks/x/unknown', { headers })).text).toMatch(/^LOST: .*\n$/);
  });

  test('input that is not HTTP', async () => {
    const socket = connectTo(Number(sidecar.port), '127.0.0.1');
    socket.write('lock x\r\n\r\n');
    expect(await text(socket)).toMatch(/^HTTP\/1\.1 400 .*"code":"INVALID_ARGUMENT"/s);
  });

  test('a --port that is already in use', { tags: 'long' }, async () => {
    const ended = await fixture().run('sidecar', '--port', sidecar.port);
    expect(ended).toMatchObject({ code: 71, output: '' });
    expect(ended.errors).toMatch(/^leasehold: cannot listen on this address .*EADDRINUSE.*\n$/);
  });
});

test(
  'after SIGTERM the sidecar grants no new locks, and exits once all held locks are released',
  { tags: 'long' },
  async () => {
    const to = await start();
    await send('POST /locks/ending?id=a&hold=4m', { to });
    const longPoll = send('GET /locks/ending/a?wait=4m', { to });
    to.program.child.kill('SIGTERM');
    expect((await longPoll).json.releaseRequested).toBe('the sidecar is shutting down');
    expect(await send('POST /locks/other', { to })).toMatchObject({
      status: 503,
      json: { code: 'CLOSED' },
      headers: { 'retry-after': '1' },
    });
    expect(await send('PUT /locks/ending/a', { to })).toMatchObject({ status: 200 });
    await send('DELETE /locks/ending/a', { to });
    expect(await to.program.finished).toMatchObject({ code: 0, output: '' });
    const held = await node.leasehold.lock('ending').tryAcquire();
    expect(held?.valid).toBe(true);
  },
);

test('a second signal terminates the sidecar immediately', { tags: 'long' }, async () => {
  const to = await start();
  await send('POST /locks/twice?id=a&hold=4m', { to });
  to.program.child.kill('SIGINT');
  await eventually('its end', async () => (await send('POST /locks/other', { to })).status === 503);
  expect(await to.program.end()).toMatchObject({ code: 143 });
});

describe('LEASEHOLD_SIDECAR_TTL', () => {
  const startWith = (ttl: string, ...flags: string[]): Program =>
    Program.start(['sidecar', '-n', fixture().namespace, '--port', '0', ...flags], {
      ...fixture().environment,
      LEASEHOLD_SIDECAR_TTL: ttl,
    });

  test('sets the TTL of locks and elections', { tags: 'long' }, async () => {
    const program = startWith('5m');
    const [, port = ''] = await program.printedToStderr(/127\.0\.0\.1:(\d+)\n/);
    const to = { program, port };
    const { status, headers } = await send('POST /elections/long?id=a', { to });
    expect([status, headers['leasehold-ttl']]).toEqual([200, '300']);
    expect((await fixture().mustLease('long')).spec?.leaseDurationSeconds).toBe(300);
    await send('DELETE /elections/long/a', { to });
    await program.end();
  });

  test('below 15 s needs --election-ttl, and the error says so', async () => {
    const { code, errors } = await startWith('5s').finished;
    expect(code).toBe(64);
    expect(errors).toMatch(/--election-ttl\s+15s/);
    const program = startWith('5s', '--election-ttl', '15s');
    await program.printedToStderr(/127\.0\.0\.1:\d+\n/);
    await program.end();
  });
});
