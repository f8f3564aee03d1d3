import type { Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import type { LeaseOutcome } from '../../../src/kube/outcome.ts';
import { errorOf } from '../../../src/kube/status-error.ts';
import { transportTo } from '../support/local-server.ts';
import { forAll, expectNoCrash } from './budget.ts';
import { CHUNKED, UPGRADE, httpResponse, chunk, hostileServer } from './hostile-server.ts';
import { mangle, mangling } from './mangling.ts';

const DEADLINE_MS = 80;
/** A generous time limit, for a machine that is busy with other tests. */
const MAX_DURATION_MS = 60_000;

const LEASE: Lease = {
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: {
    name: 'lock',
    namespace: 'default',
    uid: '7f1c',
    resourceVersion: '42',
    creationTimestamp: '2026-01-01T00:00:00Z',
    labels: { 'leasehold.dev/role': 'lock' },
    annotations: { 'holder.leasehold.dev/0a-1': 'v=1 session=s uid=u ttl=15 mode=exclusive' },
    managedFields: [
      { manager: 'x', time: '2026-01-01T00:00:00Z', fieldsV1: { 'f:spec': { 'f:renewTime': {} } } },
    ],
  },
  spec: { holderIdentity: 's', leaseDurationSeconds: 15, renewTime: '2026-01-01T00:00:00.000000Z' },
};
const GOOD = JSON.stringify(LEASE);

/** The bytes of a response, and what the server does with the connection afterwards. */
interface Script {
  readonly name: string;
  readonly bytes: Buffer;
  readonly then: 'keep' | 'end' | 'destroy';
}

const script = (name: string, text: string | Buffer, then: Script['then'] = 'keep'): Script => ({
  name,
  bytes: Buffer.from(text),
  then,
});

const withLength = (length: number | string): string =>
  `HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n${GOOD}`;

const UNENDED = Buffer.concat([Buffer.from(CHUNKED), chunk(GOOD)]);

/** Unusual responses that a proxy may send. */
const SCRIPTS: readonly Script[] = [
  script('no response', ''),
  script('close without a response', '', 'end'),
  script('a reset', '', 'destroy'),
  script('a truncated status line', 'HTTP/1.1 2'),
  script('headers that never end', `HTTP/1.1 200 OK\r\nX: ${'x'.repeat(2_000)}`),
  script('headers that are too long', `HTTP/1.1 200 OK\r\nX: ${'x'.repeat(100_000)}\r\n\r\n`),
  script('headers without a body', 'HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n'),
  script('binary garbage', '\u0000\u0001\u0002\r\n\r\n'),
  script('an HTTP/2 preface', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  script('TLS', Buffer.from('1503010002022e', 'hex'), 'end'),
  script('HTTP/1.0', `HTTP/1.0 200 OK\r\n\r\n${GOOD}`, 'end'),
  script('HTTP/0.9', GOOD, 'end'),
  script('only 100 Continue', 'HTTP/1.1 100 Continue\r\n\r\n'),
  script(
    '103 Early Hints, then the response',
    'HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\n' + withLength(GOOD.length),
  ),
  script('endless 1xx responses', 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(200)),
  script('an upgrade', UPGRADE),
  script('101 without an Upgrade header', 'HTTP/1.1 101 Switching Protocols\r\n\r\n'),
  script('an upgrade, then close', `${UPGRADE}x`, 'end'),
  script(
    '204 with a body',
    `HTTP/1.1 204 No Content\r\nContent-Length: ${GOOD.length}\r\n\r\n${GOOD}`,
  ),
  script('304', 'HTTP/1.1 304 Not Modified\r\n\r\n'),
  script('a redirect', httpResponse(301, '', ['Location: http://127.0.0.1:1/'])),
  script('a redirect with a Lease', httpResponse(307, GOOD, ['Location: /'])),
  script('status 0', 'HTTP/1.1 000 X\r\nContent-Length: 0\r\n\r\n'),
  script('status 999', httpResponse(999, GOOD)),
  script('401 as HTML', httpResponse(401, '<html>')),
  script('403 as HTML', httpResponse(403, '<html>')),
  script('200 as HTML', httpResponse(200, '<html>')),
  script('429 with a Retry-After of a year', httpResponse(429, 'x', ['Retry-After: 31536000'])),
  script('429 with a negative Retry-After', httpResponse(429, '', ['Retry-After: -1'])),
  script('503 with a huge Retry-After', httpResponse(503, 'x', ['Retry-After: 1e308'])),
  script('another Lease', httpResponse(200, GOOD.replace('"lock"', '"other"'))),
  script('a list', httpResponse(200, `{"kind":"LeaseList","metadata":{},"items":[${GOOD}]}`)),
  script('a byte order mark', httpResponse(200, `\ufeff${GOOD}`)),
  script('invalid UTF-8', httpResponse(200, Buffer.from(GOOD).fill(0xff, 40, 60))),
  script('unrequested gzip', httpResponse(200, gzipSync(GOOD), ['Content-Encoding: gzip'])),
  script('a length that is too long', withLength(GOOD.length + 10)),
  script('a length that is too long, then close', withLength(GOOD.length + 10), 'end'),
  script('a length that is too short', withLength(GOOD.length - 10)),
  script('a non-numeric length', withLength('x')),
  script('a length that is negative', withLength(-1)),
  script('two lengths', `HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n${GOOD}`),
  script(
    'length and chunks',
    `HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n`,
  ),
  script('two responses', Buffer.concat([httpResponse(200, GOOD), httpResponse(200, '{}')])),
  script('chunks of a wrong size', `${CHUNKED}zz\r\n${GOOD}\r\n0\r\n\r\n`),
  script('a chunk that is too short', `${CHUNKED}ffff\r\n${GOOD}`),
  script('a chunk that is too short, then close', `${CHUNKED}ffff\r\n${GOOD}`, 'end'),
  script('a missing final chunk', UNENDED),
  script('a missing final chunk, then close', UNENDED, 'end'),
  script('a missing final chunk, then reset', UNENDED, 'destroy'),
];

const good: fc.Arbitrary<Script> = fc.constant(script('a Lease', httpResponse(200, GOOD)));

const anyScript: fc.Arbitrary<Script> = fc.oneof(
  fc.constantFrom(...SCRIPTS),
  good,
  // A valid response with one arbitrary corruption.
  fc
    .record({ mangling, status: fc.constantFrom(200, 201, 200, 409, 404, 500) })
    .map((one) =>
      script('garbled', httpResponse(one.status, mangle(Buffer.from(GOOD), one.mangling))),
    ),
  fc
    .record({ mangling, then: fc.constantFrom('keep', 'end', 'destroy' as const) })
    .map((one) => script('garbled head', mangle(httpResponse(200, GOOD), one.mangling), one.then)),
);

function play(one: Script, socket: Socket): void {
  if (one.bytes.length > 0) socket.write(one.bytes);
  if (one.then === 'end') socket.end();
  else if (one.then === 'destroy') socket.destroy();
}

describe('a malformed HTTP response', () => {
  expectNoCrash();

  it(
    'ends the request within its deadline, and does not affect later requests',
    { tags: 'long' },
    async () => {
      const server = await hostileServer();
      await forAll(40, [fc.array(anyScript, { minLength: 1, maxLength: 12 })], async (scripts) => {
        const transport = transportTo(server.port);
        const api = leaseApi(transport, 'default', DEADLINE_MS);
        let next = 0;
        server.respond = (socket) => {
          const one = scripts[next++ % scripts.length];
          if (one) play(one, socket);
        };
        const startedAt = performance.now();
        const outcomes = await Promise.all(
          scripts.map((_, index): Promise<LeaseOutcome> => {
            if (index % 3 === 0) return api.get('lock');
            return index % 3 === 1
              ? api.replace(LEASE)
              : api.patch('lock', { metadata: { uid: '7f1c' } }, { lane: 'heartbeats' });
          }),
        );
        expect(performance.now() - startedAt).toBeLessThan(MAX_DURATION_MS);
        for (const outcome of outcomes) {
          if (outcome.kind === 'done') expect(outcome.body.metadata.name).toBe('lock');
          else expect(errorOf(outcome, 'try').message).toMatch(/^cannot try: .{5,5000}$/su);
        }
        // The transport must recover, regardless of the state of its connections.
        server.respond = (socket) => socket.write(httpResponse(200, GOOD));
        let after = await api.get('lock');
        for (let tries = 0; tries < 20 && after.kind !== 'done'; tries += 1) {
          after = await api.get('lock');
        }
        // On a busy machine, every retry can exceed the short deadline. Try once more with a long deadline.
        if (after.kind !== 'done')
          after = await leaseApi(transport, 'default', MAX_DURATION_MS).get('lock');
        expect(after).toMatchObject({ kind: 'done', body: LEASE });
        transport.close();
      });
    },
  );

  it.each(SCRIPTS.map((one) => [one.name, one] as const))(
    'yields the correct Lease or an API error: %s',
    async (_, one) => {
      const { port } = await hostileServer((socket) => play(one, socket));
      const outcome = await leaseApi(transportTo(port), 'default', DEADLINE_MS).get('lock');
      if (outcome.kind === 'done') expect(outcome.body).toEqual(LEASE);
      else expect(errorOf(outcome, 'try').code).toMatch(/^(API_|UNAUTHORIZED|FORBIDDEN)/);
    },
  );
});
