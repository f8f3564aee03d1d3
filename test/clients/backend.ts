import { eventually } from '../../harness/process/program.ts';
import type { Cluster } from './cluster.ts';
import { Driver, type Api } from '../../harness/clients/driver.ts';
import { FaultProxy, proxyVariables } from './proxy.ts';

/** A driver, and the controls with which a scenario manipulates the sidecar or fake behind it. */
export interface Backend extends AsyncDisposable {
  readonly driver: Driver;
  /** Takes a lock, a leadership or a run away from its holder. */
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
  /** The token that the sidecar has given to the first holder of a lock. */
  grantedFence(name: string): Promise<bigint>;
}

/** The package's fake. `firstFence` is its first fencing token. */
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

/** The real client, connected to a sidecar through a proxy. */
export async function startReal(
  api: Api,
  cluster: Cluster,
  sidecarUrl: string,
): Promise<RealBackend> {
  const proxy = await FaultProxy.start(sidecarUrl);
  const broken = await FaultProxy.broken();
  // The client must prefer its explicit URL to everything in the environment.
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
    // The sidecar then responds as if the hold had expired. Waiters (423) stay.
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
    // The status of a lock does not list callers that queue inside one sidecar.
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
