import { hostname } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { eventually, Program } from '../../../harness/process/program.ts';
import { BOTH_WAYS, PACKAGES, VERSIONS, type Version } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

/** Fields that differ between runs or contain human-readable text. The test compares only the types of these fields. */
const VARYING_FIELDS =
  /^(fence|heldFor|waited|message|process|session|since|serverTime|.*Seconds|leasehold-(fence|held-for|waited))$/;

interface Exchange {
  readonly request: string;
  readonly status: number;
  readonly headers: unknown;
  readonly body: unknown;
}

interface OpenApi {
  readonly paths: Readonly<Record<string, object>>;
}

let cluster: MixedCluster;
const urls: Record<Version, string> = { released: '', current: '' };

beforeAll(async () => {
  cluster = await MixedCluster.begin('current');
  const sidecars = VERSIONS.map((version) => {
    const options = ['--port', '0', '--ttl', '300s'];
    return [version, cluster.start(version, 'sidecar', ...options)] as const;
  });
  await cluster.serveLocks('current', '--ttl', '300s');
  for (const [version, sidecar] of sidecars)
    [urls[version]] = await sidecar.printedToStderr(/http:\S+(?=\s)/);
  return async () => {
    await Promise.all(sidecars.map(([, sidecar]) => sidecar.end('SIGKILL')));
    await cluster[Symbol.asyncDispose]();
  };
});

function send(version: Version, request: string, init: RequestInit = {}): Promise<Response> {
  const [method = '', path = ''] = request.split(' ');
  return fetch(urls[version] + path, { method, ...init });
}

function comparable(json: string): unknown {
  return JSON.parse(json, (name, value: unknown) =>
    VARYING_FIELDS.test(name) ? typeof value : value,
  );
}

async function exchange(version: Version, request: string, init?: RequestInit): Promise<Exchange> {
  const response = await send(version, request, init);
  const headers = [...response.headers].filter(([name]) => /^(leasehold-|content-type)/.test(name));
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.includes('json');
  return {
    request,
    status: response.status,
    headers: comparable(JSON.stringify(Object.fromEntries(headers))),
    body: isJson ? comparable(text) : text.replace(/^\d+/, 'a fence').replace(/:.*/s, ''),
  };
}

/**
 * Returns a sequence of sidecar requests, each with the status that the released version documents. The sequence
 * releases every lock that it acquires.
 */
function script(locks: string): readonly (readonly [number, string, RequestInit?])[] {
  const lock = `${locks}/a%2Fb`;
  // Use different ids for each path prefix. The sidecar does not allow an id to be reused after its lock was released.
  const id = (name: string): string => (name + locks.replaceAll('/', '-')).padEnd(16, '_');
  const [one, two, reader, clerk] = [id('one'), id('two'), id('reader'), id('clerk')];
  const text = { headers: { Accept: 'text/plain' } };
  const json = {
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ id: one, hold: '5m', metadata: { ticket: '4711' } }),
  };
  return [
    [200, `POST ${lock}`, json],
    [200, `POST ${lock}?id=${one}&hold=5m`],
    [200, `PUT ${lock}/${one}?hold=5m`, text],
    [200, `GET ${lock}/${one}`],
    [200, `GET ${lock}`],
    [423, `POST ${lock}?id=${two}&wait=0`],
    [423, `POST ${lock}?id=${two}&wait=0`, text],
    [409, `POST ${locks}/other?id=${one}`],
    [200, `DELETE ${lock}/${one}`],
    [200, `DELETE ${lock}/${one}`],
    [410, `PUT ${lock}/${one}`],
    [200, `POST ${locks}/book?id=${reader}&mode=read`],
    [200, `DELETE ${locks}/book/${reader}`],
    [200, `POST ${locks}/desks?id=${clerk}&permits=4`],
    [200, `DELETE ${locks}/desks/${clerk}`],
    [400, `POST ${lock}?id=${two}&wait=soon`],
    [405, `PATCH ${lock}`],
    [404, 'GET /nothing'],
    [200, 'GET /healthz'],
  ];
}

it.for(['/locks', '/servers/orders/locks'])(
  'the sidecar gives the same responses as the released sidecar under the path %s',
  async (locks) => {
    const exchanges: Record<Version, Exchange[]> = { released: [], current: [] };
    for (const version of VERSIONS) {
      for (const [status, request, init] of script(locks)) {
        const one = await exchange(version, request, init);
        expect(one, version).toMatchObject({ request, status });
        exchanges[version].push(one);
      }
    }
    // The current version may have more fields and headers.
    expect(exchanges.current).toMatchObject(exchanges.released);
  },
);

it("the sidecar's OpenAPI document has every route and method of the released version", async () => {
  const [released = [], current] = await Promise.all(
    VERSIONS.map(async (version) => {
      const { paths } = (await (await send(version, 'GET /openapi.json')).json()) as OpenApi;
      return Object.entries(paths).flatMap(([path, operations]) =>
        Object.keys(operations).map((method) => `${method} ${path}`),
      );
    }),
  );
  expect(released.length).toBeGreaterThan(5);
  expect(current).toEqual(expect.arrayContaining(released));
});

it("the sidecar's responses for a leader and a follower have all fields of the released version", async () => {
  const roles: Exchange[][] = [];
  for (const [leader, follower] of BOTH_WAYS) {
    const request = `GET /leader/led-by-${leader}`;
    const untilStatus = (version: Version, status: number): Promise<Exchange> =>
      eventually(`${status} from the ${version} sidecar`, async () => {
        const one = await exchange(version, request);
        // Retry until the response names a leader. The sidecar does not know the leader until it has read the Lease.
        const isKnown = JSON.stringify(one.body).includes(hostname());
        return one.status === status && isKnown ? one : undefined;
      });
    roles.push([await untilStatus(leader, 200), await untilStatus(follower, 503)]);
  }
  const fieldsOf = (one: Exchange | undefined): string[] => Object.keys(one?.body as object);
  const [[releasedLeader, currentFollower] = [], [currentLeader, releasedFollower] = []] = roles;
  expect(fieldsOf(currentLeader)).toEqual(expect.arrayContaining(fieldsOf(releasedLeader)));
  expect(fieldsOf(currentFollower)).toEqual(expect.arrayContaining(fieldsOf(releasedFollower)));
});

it.for(BOTH_WAYS)(
  "the %s bash client holds a lock through the %s sidecar, and the other version's sidecar cannot acquire that lock",
  async ([client, sidecar]) => {
    const root = client === 'released' ? PACKAGES.released : join(import.meta.dirname, '../../..');
    const run = `source "$0"; leasehold_run shared sh -c 'echo "$LEASEHOLD_FENCE"; read _'`;
    const words = ['-c', run, join(root, 'clients/bash/leasehold.sh')];
    const holder = Program.spawn('bash', words, { LEASEHOLD_URL: urls[sidecar] });
    const [, fence = ''] = await holder.printed(/^(\d+)\n/);
    expect((await send(client, 'POST /locks/shared?wait=0')).status).toBe(423);
    expect(await holder.goOn()).toMatchObject({ code: 0 });
    const next = await send(client, 'POST /locks/shared?wait=5m');
    expect(BigInt(next.headers.get('Leasehold-Fence') ?? 0)).toBeGreaterThan(BigInt(fence));
    await send(client, `DELETE /locks/shared/${String(next.headers.get('Leasehold-Id'))}`);
  },
);
