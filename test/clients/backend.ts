import { eventually } from '../../harness/process/program.ts';
import type { Cluster } from './cluster.ts';
import { Driver, type Api } from '../../harness/clients/driver.ts';
import { FaultProxy, proxyVariables } from './proxy.ts';

/**
 * A driver (a test program that calls a client library on command), plus methods that manipulate the sidecar or the
 * fake that the driver uses.
 */
export interface Backend extends AsyncDisposable {
  readonly driver: Driver;
  /** Makes the current holder of this lock, election or job run lose it. */
  lose(name: string): Promise<unknown>;
  requestRelease(name: string, reason: string): Promise<unknown>;
  setUnavailable(on: boolean): Promise<unknown>;
  /** Makes the job's next tick start, now or within its interval. */
  nextTick(name: string): Promise<unknown>;
  /** Resolves when exactly this many callers wait for the lock. */
  untilWaiting(name: string, count: number): Promise<unknown>;
}

interface RealBackend extends Backend {
  readonly proxy: FaultProxy;
  /** Returns the fencing token that the sidecar gave to the first holder of the lock. */
  grantedFence(name: string): Promise<bigint>;
}

/**
 * Starts a backend that uses the client package's in-memory fake instead of a sidecar. `firstFence` is the first
 * fencing token that the fake issues.
 */
export async function startFake(api: Api, firstFence?: bigint): Promise<Backend> {
  const driver = Driver.start(api, 'fake', {});
  if (firstFence !== undefined) await driver.ok('fake-fence', { next: firstFence });
  return {
    driver,
    lose: (name) => driver.ok('fake-lose', { name }),
    requestRelease: (name, reason) => driver.ok('fake-request', { name, reason }),
    setUnavailable: (on) => driver.ok('fake-unavailable', { on }),
    nextTick: (name) => driver.ok('fake-tick', { name }),
    untilWaiting: (name, count) =>
      eventually(`${String(count)} waiters for ${name}`, async () => {
        const { waiting } = await driver.ok('status', { name });
        return Number(waiting) === count;
      }),
    [Symbol.asyncDispose]: () => driver[Symbol.asyncDispose](),
  };
}

/** Starts a backend that uses the real client, connected to a sidecar through a fault proxy. */
export async function startReal(
  api: Api,
  cluster: Cluster,
  sidecarUrl: string,
): Promise<RealBackend> {
  const proxy = await FaultProxy.start(sidecarUrl);
  const broken = await FaultProxy.broken();
  // Point `LEASEHOLD_URL` and the proxy variables at a broken proxy, to check that the client prefers the URL that it
  // is given in code.
  const env = { ...proxyVariables(broken), LEASEHOLD_URL: broken.url, DRIVER_URL: proxy.url };
  const driver = Driver.start(api, 'real', env);
  const sendToClaims = (name: string, method: string): Promise<number[]> =>
    Promise.all(proxy.claimsOf(name).map((url) => statusOf(method, url)));
  return {
    driver,
    proxy,
    async grantedFence(name) {
      const response = await fetch(proxy.claimsOf(name)[0] ?? '');
      return BigInt(((await response.json()) as { fence: string }).fence);
    },
    // Release the holder's id behind the client's back. The sidecar then responds as if the hold had expired. Ids that
    // are still waiting (status 423) are not touched.
    async lose(name) {
      const claims = proxy.claimsOf(name);
      const statuses = await sendToClaims(name, 'GET');
      const held = claims.filter((_, index) => statuses[index] === 200);
      return Promise.all(held.map((url) => statusOf('DELETE', url)));
    },
    requestRelease: (name, reason) => cluster.node.lock(name).requestRelease({ reason }),
    setUnavailable(on) {
      proxy.faultFor = () => (on ? 'refuse' : undefined);
      return Promise.resolve();
    },
    nextTick: () => Promise.resolve(),
    // Count the ids with status 423 (waiting). The lock's own status would omit callers that are queued inside the
    // sidecar.
    untilWaiting: (name, count) =>
      eventually(`${String(count)} waiters for ${name}`, async () => {
        const statuses = await sendToClaims(name, 'GET');
        return statuses.filter((status) => status === 423).length === count;
      }),
    async [Symbol.asyncDispose]() {
      await driver[Symbol.asyncDispose]();
      proxy[Symbol.dispose]();
      broken[Symbol.dispose]();
    },
  };
}

async function statusOf(method: string, url: string): Promise<number> {
  const response = await fetch(url, { method });
  await response.arrayBuffer();
  return response.status;
}
