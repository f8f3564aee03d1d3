import type { Socket } from 'node:net';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { LeaseView } from '../../../src/kube/lease/lease-view.ts';
import { transportTo } from '../support/local-server.ts';
import { forAll, expectNoCrash } from './budget.ts';
import { CHUNKED, UPGRADE, httpResponse, chunk, flood, hostileServer } from './hostile-server.ts';
import { mangle, mangling } from './mangling.ts';

const MIB = 1024 * 1024;
const NAME = 'lock';

function lease(version: number, note = ''): Lease {
  return {
    metadata: {
      name: NAME,
      uid: 'u',
      resourceVersion: String(version),
      annotations: { note, 'holder.leasehold.dev/0a-1': 'v=1' },
    },
    spec: { holderIdentity: 'somebody', leaseDurationSeconds: 15 },
  };
}

function event(type: string, object: object): Buffer {
  return Buffer.from(`${JSON.stringify({ type, object })}\n`);
}

function endOfInitialState(version: number): Buffer {
  const annotations = { 'k8s.io/initial-events-end': 'true' };
  return event('BOOKMARK', { metadata: { resourceVersion: String(version), annotations } });
}

/** Splits the bytes into chunks of these sizes. After the last size, starts again with the first size. */
function* pieces(bytes: Buffer, sizes: readonly number[]): Generator<Buffer> {
  let from = 0;
  for (let turn = 0; from < bytes.length; turn += 1) {
    const to = from + (sizes[turn % sizes.length] ?? 1);
    yield bytes.subarray(from, to);
    from = to;
  }
}

/**
 * Starts watching a Lease on a fake server. The first script responds to the first watch request, the second script to
 * the second request, and so on. The last script responds to all remaining requests.
 */
function watched(
  server: Awaited<ReturnType<typeof hostileServer>>,
  scripts: readonly ((socket: Socket) => void)[],
) {
  let next = 0;
  server.respond = (socket, path) => {
    if (!path.includes('watch=true')) {
      socket.write(httpResponse(503, 'away'));
      return;
    }
    scripts[Math.min(next, scripts.length - 1)]?.(socket);
    next += 1;
  };
  const clock = systemClock();
  const transport = transportTo(server.port);
  const api = leaseApi(transport, 'default', 5_000);
  const view = new LeaseView(api, NAME, { clock, random: () => 0 });
  view.startWatch();
  return {
    view,
    opened: () => next,
    [Symbol.dispose]: () => {
      view.stopWatch();
      transport.close();
    },
  };
}

async function until(view: LeaseView, holds: () => boolean): Promise<void> {
  if (holds()) return;
  await new Promise<void>((resolve) => {
    const stop = view.subscribe(() => {
      if (!holds()) return;
      stop();
      resolve();
    });
  });
}

/** Returns a response writer that sends this object as the initial state of a watch. */
function sending(object: object): (socket: Socket) => void {
  const bytes = Buffer.concat([event('ADDED', object), endOfInitialState(8)]);
  return (socket) => socket.write(CHUNKED + chunk(bytes).toString('latin1'), 'latin1');
}

/** Objects that are not valid Leases, mostly because a field has the wrong type. */
const { metadata, spec } = lease(8);
const INVALID_LEASES: readonly [string, object][] = [
  ['without metadata', { spec }],
  ['whose metadata are null', { metadata: null, spec }],
  ['with another name', { metadata: { ...metadata, name: 'other' }, spec }],
  ['without a uid', { metadata: { ...metadata, uid: '' }, spec }],
  ['whose annotations are a list', { metadata: { ...metadata, annotations: [] }, spec }],
  ['with a number as annotation', { metadata: { ...metadata, annotations: { a: 5 } }, spec }],
  ['whose labels are a string', { metadata: { ...metadata, labels: 'x' }, spec }],
  ['whose owners are null', { metadata: { ...metadata, ownerReferences: [null] }, spec }],
  ['whose managed fields are null', { metadata: { ...metadata, managedFields: [null] }, spec }],
  ['whose spec is a string', { metadata, spec: 'x' }],
  ['whose holder is an object', { metadata, spec: { ...spec, holderIdentity: {} } }],
  ['whose duration is a string', { metadata, spec: { ...spec, leaseDurationSeconds: '15' } }],
  ['whose duration is not an integer', { metadata, spec: { ...spec, leaseDurationSeconds: 1.5 } }],
  ['whose renewal is a number', { metadata, spec: { ...spec, renewTime: 5 } }],
];

const good = (socket: Socket): void => {
  socket.write(CHUNKED);
  socket.write(chunk(Buffer.concat([event('ADDED', lease(9, 'good')), endOfInitialState(9)])));
};

describe('a watch', () => {
  expectNoCrash();

  it('reports the same state regardless of how its bytes are chunked', async () => {
    const server = await hostileServer();
    await forAll(
      40,
      [
        fc.array(fc.string({ unit: 'grapheme', maxLength: 30 }), { maxLength: 6 }),
        fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1, maxLength: 8 }),
        fc.boolean(),
      ],
      async (notes, sizes, isChunked) => {
        const last = lease(notes.length + 1, notes.at(-1));
        const bytes = Buffer.concat([
          event('ADDED', lease(1)),
          endOfInitialState(1),
          ...notes.map((note, index) => event('MODIFIED', lease(index + 2, note))),
        ]);
        const script = (socket: Socket): void => {
          socket.write(isChunked ? CHUNKED : 'HTTP/1.1 200 OK\r\n\r\n');
          socket.setNoDelay(true);
          for (const piece of pieces(bytes, sizes)) socket.write(isChunked ? chunk(piece) : piece);
        };
        using one = watched(server, [script]);
        const { view } = one;
        await until(view, () => view.version === BigInt(notes.length + 1));
        expect(view.state()?.lease).toEqual(last);
      },
    );
  });

  it('reconnects a bounded number of times after arbitrary corruption', async () => {
    const server = await hostileServer();
    const line = event('ADDED', lease(3)).subarray(0, -1);
    await forAll(
      25,
      [fc.array(fc.record({ mangling, ends: fc.boolean() }), { minLength: 1, maxLength: 3 })],
      async (steps) => {
        const garbled = steps.map((step) => (socket: Socket): void => {
          socket.write(CHUNKED);
          socket.write(chunk(mangle(line, step.mangling)));
          socket.write(chunk('\n'));
          socket.write(chunk(endOfInitialState(3)));
          if (step.ends) socket.write('0\r\n\r\n');
          // The corrupted event may still be valid, and the client would then stay connected. Close the socket to force
          // a reconnect.
          else setTimeout(() => socket.destroy(), 20);
        });
        using one = watched(server, [...garbled, good]);
        const { view } = one;
        // Parse every reported state, as a waiter does.
        const stop = view.subscribe(() => void view.state());
        await until(view, () => view.state()?.lease?.metadata.annotations?.note === 'good');
        // Allow two watch requests per failure, because the client may also retry with other watch parameters.
        expect(one.opened()).toBeLessThanOrEqual(2 * steps.length + 1);
        stop();
      },
    );
  });

  type Refused = [string, (socket: Socket) => void];
  const refused: Refused[] = [
    ['ends immediately', (socket) => socket.write(`${CHUNKED}0\r\n\r\n`)],
    ['is HTML', (socket) => socket.write(httpResponse(200, '<html>\n</html>\n'))],
    ['is empty', (socket) => socket.write(httpResponse(200, ''))],
    [
      'is a bare Lease',
      (socket) => socket.write(httpResponse(200, `${JSON.stringify(lease(1))}\n`)),
    ],
    ['is a protocol upgrade', (socket) => socket.write(UPGRADE)],
    ['is 204', (socket) => socket.write('HTTP/1.1 204 No Content\r\n\r\n')],
    ['is a redirect', (socket) => socket.write(httpResponse(302, '', ['Location: /']))],
    ['is 401', (socket) => socket.write(httpResponse(401, '{"kind":"Status","message":5}'))],
    [
      'is 429 with Retry-After 0',
      (socket) => socket.write(httpResponse(429, '', ['Retry-After: 0'])),
    ],
    ['is reset', (socket) => socket.destroy()],
    [
      'begins with a byte order mark',
      (socket) => socket.write(httpResponse(200, `\ufeff${event('ADDED', lease(1)).toString()}`)),
    ],
    ['is invalid UTF-8', (socket) => socket.write(httpResponse(200, Buffer.alloc(100, 0xff)))],
    [
      'contains an error without a code',
      (socket) => socket.write(httpResponse(200, event('ERROR', {}))),
    ],
    ...INVALID_LEASES.map(([what, object]): Refused => [
      `contains an object ${what}`,
      sending(object),
    ]),
    ['has a broken chunk', (socket) => socket.write(`${CHUNKED}zz\r\n`)],
  ];

  it.each(refused)('reconnects with growing backoff if the response %s', async (_, script) => {
    const server = await hostileServer();
    // Four responses fail. Jitter is disabled, so the client backs off for 10, 20, 40 and 80 ms.
    using one = watched(server, [script, script, script, script, good]);
    const { view } = one;
    const stop = view.subscribe(() => void view.state());
    const startedAt = performance.now();
    await until(view, () => view.state()?.lease?.metadata.annotations?.note === 'good');
    expect(performance.now() - startedAt).toBeGreaterThan(100);
    expect(one.opened()).toBe(5);
    stop();
  });

  it('rejects a line that never ends, without using much memory', async () => {
    const server = await hostileServer();
    let sent = (): number => 0;
    const endless = (socket: Socket): void => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n{"type":"ADDED","object":{"x":"');
      sent = flood(socket, Buffer.alloc(64 * 1024, 'x'), 500 * MIB);
    };
    using one = watched(server, [endless, good]);
    const { view } = one;
    let failure = '';
    const stop = view.subscribe(() => {
      if (view.watchFailure?.kind === 'unknown') failure ||= String(view.watchFailure.error);
    });
    await until(view, () => view.known);
    stop();
    expect(failure).toContain('too large');
    expect(sent()).toBeLessThan(32 * MIB);
  });
});

describe('a huge response', () => {
  expectNoCrash();

  it('is rejected before it is fully buffered', async () => {
    let sent = (): number => 0;
    const { port } = await hostileServer((socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      sent = flood(socket, Buffer.alloc(MIB, ' '), 500 * MIB);
    });
    const outcome = await leaseApi(transportTo(port), 'default', 30_000).get(NAME);
    expect(outcome).toMatchObject({ kind: 'unknown', sent: true });
    expect(sent()).toBeLessThan(200 * MIB);
  });

  it('has its error message truncated', { tags: 'long' }, async () => {
    const huge = 'x'.repeat(8 * MIB);
    const status = { kind: 'Status', status: 'Failure', code: 403, reason: 'Forbidden' };
    const { port } = await hostileServer((socket) => {
      socket.write(httpResponse(403, JSON.stringify({ ...status, message: huge })));
    });
    const outcome = await leaseApi(transportTo(port), 'default', 30_000).get(NAME);
    expect(outcome).toMatchObject({ kind: 'refused', status: 403 });
    if (outcome.kind === 'refused') expect(outcome.message.length).toBeLessThan(5_000);
  });
});
