/** Runs packages that use redlock on Redis and on leasehold, with default settings. The faults last for real times. */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { CLEAR, FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { startRedis } from '../../../harness/databases/redis.ts';
import { findPackages } from '../../../harness/packages/packages.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';

const REPLICA = join(import.meta.dirname, 'replica.ts');
/** Longer than the TTL of a session. */
const OUTAGE_MS = 20_000;
/** Longer than the duration of the packages' locks. */
const AFTER_KILL_MS = 6_000;
const START_TIMEOUT_MS = 300_000;
/** The requests or edits of each scenario. */
const COUNT = 10;

interface Replica {
  readonly program: Program;
  readonly port: string;
  /** The route to the store of its locks. */
  readonly proxy: FaultProxy;
}
type Start = (environment?: Readonly<Record<string, string>>) => Promise<Replica>;
/** Returns how many requests have succeeded, or how many edits were stored. */
type Scenario = (start: Start) => Promise<number>;
type Outage = (proxy: FaultProxy) => void;

const fixture = useFixture();
let packages: string;
beforeAll(async () => void (packages = await findPackages('redlock-users')));

const stall: Outage = (proxy) =>
  proxy.set({ ...CLEAR, blocked: true }, { ...CLEAR, blocked: true });
const refuse: Outage = (proxy) => proxy.cut();

async function play(application: string, store: string, scenario: Scenario): Promise<number> {
  await using redis = await startRedis();
  const { url } = fixture().cluster;
  const direct = await readFile((await fixture().programEnvironment()).KUBECONFIG, 'utf8');
  return await scenario(async (environment) => {
    const isRedis = store === 'redis';
    const proxy = await FaultProxy.start([isRedis ? redis.port : Number(new URL(url).port)]);
    const proxied = direct.replaceAll(url, `https://127.0.0.1:${proxy.port}`);
    const args = [REPLICA, packages, application, String(isRedis ? proxy.port : redis.port), store];
    const KUBECONFIG = await fixture().file(proxied);
    const program = Program.spawn(process.execPath, args, { ...environment, KUBECONFIG });
    onTestFinished(async () => {
      await program.killAll();
      proxy.close();
    });
    // A busy machine can take minutes to load the packages.
    const isReady = (): boolean => program.output.includes('listens on');
    await vi.waitUntil(() => isReady() || program.child.exitCode !== null, START_TIMEOUT_MS);
    const [, port = ''] = await program.printed(/listens on (\d+)/);
    expect(program.output.includes('uses leasehold')).toBe(!isRedis);
    return { program, port, proxy };
  });
}

function request({ port }: Replica, key: string): Promise<string> {
  return fetch(`http://127.0.0.1:${port}/${key}`, { headers: { connection: 'close' } }).then(
    (response) => response.text(),
    String,
  );
}

async function countDone(requests: readonly Promise<string>[]): Promise<number> {
  const failures = (await Promise.all(requests)).filter((text) => text !== 'done');
  for (const failure of failures) console.log(failure);
  return requests.length - failures.length;
}

const keys = (prefix: string, length = COUNT): string[] =>
  Array.from({ length }, (_, index) => `${prefix}-${index}`);

const requestsIn =
  (outage: Outage): Scenario =>
  async (start) => {
    const replica = await start();
    expect(await request(replica, 'first')).toBe('done');
    outage(replica.proxy);
    const requests: Promise<string>[] = [];
    for (const key of keys('outage')) {
      requests.push(request(replica, key));
      await sleep(OUTAGE_MS / COUNT);
    }
    replica.proxy.heal();
    return countDone(requests);
  };

const REQUESTS: Readonly<Record<string, Scenario>> = {
  async 'a rollout'(start) {
    const replica = await start();
    const all = [...keys('early', COUNT / 2), ...keys('late', COUNT / 2)];
    const requests = all.map((key) => request(replica, key));
    for (const key of all) await replica.program.printed(new RegExp(key));
    await replica.program.end('SIGTERM');
    return countDone(requests);
  },
  async 'a kill'(start) {
    const [killed, next] = await Promise.all([start({ HANGS: 'shared' }), start()]);
    void request(killed, 'shared');
    await killed.program.printed(/holds shared/);
    await killed.program.end('SIGKILL');
    await sleep(AFTER_KILL_MS);
    return countDone([request(next, 'shared')]);
  },
  'a stall': requestsIn(stall),
  'an outage': requestsIn(refuse),
};

interface Provider {
  readonly synced: boolean;
  readonly hasUnsyncedChanges: boolean;
  readonly document: { getText(name: string): { insert(index: number, text: string): void } };
  destroy(): void;
}

/** Opens the document, and resolves with a function that edits it and resolves when the replica has the edits. */
async function openEditor({ port }: Replica): Promise<() => Promise<void>> {
  const { HocuspocusProvider } = createRequire(join(packages, 'package.json'))(
    '@hocuspocus/provider',
  ) as { HocuspocusProvider: new (options: object) => Provider };
  const provider = new HocuspocusProvider({ url: `ws://127.0.0.1:${port}`, name: 'document' });
  onTestFinished(() => provider.destroy());
  await eventually('the document is open', () => provider.synced);
  return async () => {
    for (const _ of keys('edit')) provider.document.getText('text').insert(0, 'x');
    await eventually('the replica has the edits', () => !provider.hasUnsyncedChanges);
  };
}

/** Hocuspocus skips a store if the lock is taken, and stores next at the next edit. */
async function countStored({ program }: Replica): Promise<number> {
  const stored = eventually('a store', () => /stored (\d+)/.exec(program.output));
  const ended = program.finished.then(({ output }) => /stored (\d+)/.exec(output));
  return Number((await Promise.race([stored.catch(() => null), ended]))?.[1] ?? 0);
}

const editsIn =
  (outage: Outage): Scenario =>
  async (start) => {
    const replica = await start();
    const edit = await openEditor(replica);
    outage(replica.proxy);
    const edited = edit();
    await sleep(OUTAGE_MS);
    replica.proxy.heal();
    await edited;
    return countStored(replica);
  };

const EDITS: Readonly<Record<string, Scenario>> = {
  async 'a rollout'(start) {
    const replica = await start();
    await (
      await openEditor(replica)
    )();
    await replica.program.end('SIGTERM');
    return countStored(replica);
  },
  async 'a kill'(start) {
    const [killed, next] = await Promise.all([start({ HANGS: 'always' }), start()]);
    await (
      await openEditor(killed)
    )();
    await killed.program.printed(/stores/);
    await killed.program.end('SIGKILL');
    await (
      await openEditor(next)
    )();
    return countStored(next);
  },
  'a stall': editsIn(stall),
  'an outage': editsIn(refuse),
};

describe.each([
  ['nest-redlock', REQUESTS],
  ['directus', REQUESTS],
  ['hocuspocus', EDITS],
])('on leasehold, %s keeps all that it keeps on Redis', (application, scenarios) => {
  test.each(Object.entries(scenarios))(
    'in %s',
    { timeout: 2 * START_TIMEOUT_MS },
    async (_, scenario) => {
      const [onRedis, onLeasehold] = await Promise.all([
        play(application, 'redis', scenario),
        play(application, 'leasehold', scenario),
      ]);
      expect(onRedis).toBeGreaterThan(0);
      expect(onLeasehold).toBeGreaterThanOrEqual(onRedis);
    },
  );
});
