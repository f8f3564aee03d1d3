/** Runs clients against a {@link WeakServer}. `LEASEHOLD_SWEEP_ENTRY` selects another build than the sources. */
import { Agent } from 'node:http';
import { join } from 'node:path';
import { SILENT_LOGGER } from '../../../../harness/util/silent-logger.ts';
import { serve } from '../../../../harness/process/worker.ts';
import type * as Library from '../../../../src/index.ts';
import { installVirtualGlobals, sleep } from '../virtual-globals.ts';
import { WeakServer, type Outage } from './server.ts';

const entry = process.env.LEASEHOLD_SWEEP_ENTRY ?? '../../../../src/index.ts';
const library = (await import(entry)) as typeof Library;
const kubeconfig = join(import.meta.dirname, '../kubeconfig.yaml');

const FLEET_SIZE = 10;
const MAX_RECOVERY_SECONDS = 120;
/** A fleet has recovered when all clients work for a default TTL. */
const STABLE_SECONDS = 15;

interface Scenario {
  readonly outage: Outage;
  readonly seconds: number;
  readonly ttl?: '15s' | '30s' | '5m';
  /** The latency from the start of the outage on. */
  readonly latencyMs?: number;
}

export interface FleetScenario extends Scenario {
  readonly kind: 'leader' | 'holder';
  readonly hasSignal?: boolean;
  /** How many requests a second the server can serve for each client; unlimited by default. */
  readonly capacity?: number;
}

export interface FleetResult {
  readonly recoverySeconds: number;
  readonly lostHolds: number;
  /** Per client. */
  readonly connectionsInOutage: number;
}

export interface CallScenario extends Scenario {
  readonly call: keyof typeof CALLS;
}

function setUp({ seconds, ttl = '15s' }: Scenario) {
  const time = installVirtualGlobals(Math.ceil(seconds));
  const server = new WeakServer();
  Object.assign(Agent.prototype, { createConnection: () => server.accept() });
  const connect = (): Promise<Library.Leasehold> =>
    library.connect({ kubeconfig, checkPermissions: false, logger: SILENT_LOGGER, ttl });
  return { time, server, connect };
}

function withSignal(): { signal: AbortSignal } {
  return { signal: new AbortController().signal };
}

async function runFleet(scenario: FleetScenario): Promise<FleetResult> {
  const { time, server, connect } = setUp(scenario);
  let working = 0;
  let lostHolds = 0;
  const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    working += 1;
    await library.untilAborted(signal);
    working -= 1;
    lostHolds += 1;
  };
  const keepWorking = async (client: Library.Leasehold, name: string): Promise<void> => {
    const options = scenario.hasSignal ? withSignal() : {};
    if (scenario.kind === 'leader') return client.election(name).run(work, options);
    const lock = client.lock(name);
    for (;;) await lock.run(work, options).catch(() => sleep(1_000));
  };
  for (let index = 0; index < FLEET_SIZE; index += 1) {
    void keepWorking(await connect(), `work-${index}`);
    await time.advance(5_000 / FLEET_SIZE);
  }
  await time.advance(5_000);

  server.requestMs = 1_000 / FLEET_SIZE / (scenario.capacity ?? Infinity);
  server.latencyMs = scenario.latencyMs ?? server.latencyMs;
  server.connections = 0;
  await time.settled(server.fail(scenario.outage, 1_000 * scenario.seconds));
  const connectionsInOutage = server.connections / FLEET_SIZE;
  const stableSeconds = scenario.ttl === '5m' ? 240 - scenario.seconds : STABLE_SECONDS;
  let recoverySeconds = 0;
  for (let second = 1; second <= recoverySeconds + stableSeconds; second += 1) {
    await time.advance(1_000);
    if (working < FLEET_SIZE) recoverySeconds = Math.min(second, MAX_RECOVERY_SECONDS);
  }
  return { recoverySeconds, lostHolds, connectionsInOutage };
}

interface Holder {
  readonly client: Library.Leasehold;
  readonly held: Library.Held;
  readonly term: Library.Leadership;
}

const CALLS = {
  'an unlimited wait': ({ client }) => client.lock('free').acquire(),
  'an unlimited campaign': ({ client }) => client.election('vacant').acquire(),
  'a wait with a timeout': ({ client }) => client.lock('free').acquire({ timeout: '1m' }),
  'a wait with a signal': ({ client }) => client.lock('free').acquire(withSignal()),
  'a campaign with a signal': ({ client }) => client.election('vacant').acquire(withSignal()),
  'a timeout behind an unlimited wait': ({ client }) =>
    client.lock('awaited').acquire({ timeout: '1m' }),
  'a try': ({ client }) => client.lock('free').tryAcquire(),
  'a try behind an unlimited wait': ({ client }) => client.lock('awaited').tryAcquire(),
  'a counter': ({ client }) => client.counter('count').add(1),
  'a release': ({ held }) => held.release(),
  'a resignation': ({ term }) => term.resign(),
  close: ({ client }) => client.close(),
} satisfies Record<string, (holder: Holder) => Promise<unknown>>;

/** Resolves with the duration of a call that begins as the outage ends, in a client that has waited all along. */
async function timeCall(scenario: CallScenario): Promise<number> {
  const { time, server, connect } = setUp(scenario);
  const client = await connect();
  const held = await time.settled(client.lock('held').acquire());
  const term = await time.settled(client.election('led', { ttl: '5m' }).acquire());
  void sleep(15_000)
    .then(() => client.lock('awaited').run(() => undefined))
    .catch(() => undefined);
  server.latencyMs = scenario.latencyMs ?? server.latencyMs;
  await time.settled(server.fail(scenario.outage, 1_000 * scenario.seconds));
  const since = time.now;
  await time.settled<unknown>(CALLS[scenario.call]({ client, held, term }));
  return time.now - since;
}

serve({ runFleet, timeCall, stop: () => Promise.resolve() });
