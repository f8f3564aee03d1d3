import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { HttpServer, type Handler, type HttpLimits } from '../../../src/sidecar/http-server.ts';
import { PodGate } from '../../../src/sidecar/pod-gate.ts';
import { ROUTES } from '../../../src/sidecar/request.ts';

const ID = '9f86d081884c7d65';

/** Every renewal and release of the OpenAPI document, and the probe. */
const OF_HOLDERS = ROUTES.flatMap(({ template, operations }) =>
  ['put', 'delete']
    .filter((method) => method in operations)
    .map(
      (method) => `${method.toUpperCase()} ${template.replace('{id}', ID).replaceAll(/[{}]/g, '')}`,
    ),
).concat('GET /healthz', 'GET /pods/own/healthz');

interface Connection {
  readonly client: Socket;
  /** The sidecar's side. The sidecar closes it synchronously, so a test can also see that it stays open. */
  readonly accepted: Socket;
  /** Sends a request such as `GET /healthz`, and resolves with the status. */
  readonly send: (request: string) => Promise<number>;
}

/** Starts a server whose requests for the name `slow` wait until `finish()`. */
async function serve(limits: Partial<HttpLimits>) {
  const slow = Promise.withResolvers<undefined>();
  let started = Promise.withResolvers<undefined>();
  const handler: Handler = {
    headers: () => ({}),
    isFromHolder: ({ values }) => (values as { name?: string }).name === 'led',
    handle: async ({ values }, { dedicate }) => {
      const { name, port } = values as { name?: string; port?: number };
      if (port !== undefined) dedicate?.(port, () => undefined);
      started.resolve(undefined);
      if (name === 'slow') await slow.promise;
      return { status: 200, text: '' };
    },
  };
  const server = new HttpServer(
    handler,
    new PodGate({ LEASEHOLD_POD_UID: 'own' }, 'test'),
    systemClock(),
    undefined,
    { maxRequests: 100, maxIdle: 100, maxReserved: 100, ...limits },
  );
  const port = await server.listen(0);
  const clients: Socket[] = [];
  onTestFinished(async () => {
    for (const client of clients) client.destroy();
    await server.close();
  });

  /** Opens a connection, and sends these requests in turn. */
  const open = async (...requests: string[]): Promise<Connection> => {
    const accepting = Promise.withResolvers<Socket>();
    const onSocket = (message: unknown): void => {
      const { socket } = message as { socket: Socket };
      if (socket.localPort === port) accepting.resolve(socket);
    };
    subscribe('net.server.socket', onSocket);
    const client = connect(port, '127.0.0.1').on('error', () => undefined);
    clients.push(client);
    const [accepted] = await Promise.all([accepting.promise, once(client, 'connect')]);
    unsubscribe('net.server.socket', onSocket);
    const send = async (request: string): Promise<number> => {
      client.write(`${request} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      return Number(String(await once(client, 'data')).split(' ')[1]);
    };
    for (const request of requests) await send(request);
    return { client, accepted, send };
  };

  /** Resolves when the handler has the request. */
  const begin = async (request: string): Promise<Connection & { status: Promise<number> }> => {
    const connection = await open();
    started = Promise.withResolvers();
    const status = connection.send(request);
    await started.promise;
    return { ...connection, status };
  };
  return { open, begin, finish: () => slow.resolve(undefined) };
}

const closed = (...connections: Connection[]): boolean[] =>
  connections.map(({ accepted }) => accepted.destroyed);

describe('at the limit on requests', () => {
  test('renewals, releases, probes and the queries of a leader are served', async () => {
    const { open, begin } = await serve({ maxRequests: 1 });
    await begin(`GET /locks/slow/${ID}?wait=1m`);
    const { send } = await open();
    expect(OF_HOLDERS).toHaveLength(10);
    for (const request of [...OF_HOLDERS, 'GET /leader/led'])
      expect([request, await send(request)]).toEqual([request, 200]);
  });

  test('acquisitions and long polls get 429 until a request ends', async () => {
    const { open, begin, finish } = await serve({ maxRequests: 1 });
    const { status } = await begin('POST /locks/slow');
    const { send } = await open();
    const limited = [
      'POST /locks/x',
      `GET /locks/x/${ID}?wait=1m`,
      'GET /locks/x',
      'GET /leader/x',
    ];
    for (const request of limited) expect([request, await send(request)]).toEqual([request, 429]);
    finish();
    await status;
    for (const request of limited) expect([request, await send(request)]).toEqual([request, 200]);
  });
});

describe('beyond the limit on idle connections', () => {
  test('the connection that has been idle longest is closed', async () => {
    const { open } = await serve({ maxIdle: 2 });
    const [reused, oldest] = [await open('POST /locks/x'), await open('POST /locks/x')];
    await reused.send('POST /locks/x');
    expect(closed(reused, oldest)).toEqual([false, false]);
    const newest = await open('POST /locks/x');
    expect(closed(reused, oldest, newest)).toEqual([false, true, false]);
  });

  test.each([
    ['nothing', []],
    ['a bad request', ['GET /missing']],
    ['a renewal after an acquisition', ['POST /locks/x', `PUT /locks/x/${ID}`]],
    ['a long poll after a renewal', [`PUT /locks/x/${ID}`, `GET /locks/x/${ID}?wait=1s`]],
  ])('a connection that has carried %s is closed', async (_, requests) => {
    const { open } = await serve({ maxIdle: 1 });
    const first = await open(...requests);
    expect(closed(first, await open())).toEqual([true, false]);
  });

  test('a reserved connection, that of a process, and one with an open request stay open', async () => {
    const { open, begin, finish } = await serve({ maxIdle: 1 });
    const reserved = await open(...OF_HOLDERS);
    const ofProcess = await open();
    await ofProcess.send(`POST /processes/p?port=${String(ofProcess.client.localPort)}`);
    const busy = await begin('POST /locks/slow');
    const idle = await open();
    await open();
    expect(closed(reserved, ofProcess, busy, idle)).toEqual([false, false, false, true]);
    finish();
    expect(await busy.status).toBe(200);
    await open();
    expect(closed(reserved, ofProcess, busy)).toEqual([false, false, true]);
  });

  test('a connection stays open until its last pipelined request has ended', async () => {
    const { open } = await serve({ maxIdle: 1 });
    const pipelined = await open();
    await pipelined.send('POST /locks/x HTTP/1.1\r\nHost: localhost\r\n\r\nPOST /locks/slow');
    const idle = await open();
    await open();
    expect(closed(pipelined, idle)).toEqual([false, true]);
  });

  test('connections beyond the limit on reserved ones count as idle until there is room', async () => {
    const { open } = await serve({ maxIdle: 1, maxReserved: 1 });
    const [first, second] = [await open('GET /healthz'), await open('GET /healthz')];
    const third = await open('GET /healthz');
    expect(closed(first, second, third)).toEqual([false, true, false]);
    first.client.destroy();
    await once(first.accepted, 'close');
    await third.send('GET /healthz');
    const idle = await open();
    await open();
    expect(closed(third, idle)).toEqual([false, true]);
  });

  test('a connection that its client has closed does not count', async () => {
    const { open } = await serve({ maxIdle: 2 });
    const [kept, ended] = [await open(), await open()];
    ended.client.destroy();
    await once(ended.accepted, 'close');
    await open();
    expect(closed(kept)).toEqual([false]);
  });
});
