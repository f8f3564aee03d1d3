import { build } from '../support/build.ts';
import { checkPeers, type Peer } from '../../harness/databases/programs.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';

type Scenario = (testbed: Testbed) => Promise<Figure[]>;

const ALL: readonly Peer[] = ['redis', 'postgres', 'curator'];

/** The scenarios, each with the third-party programs that it needs. */
const scenarios: Record<string, readonly [load: () => Promise<Scenario>, peers: readonly Peer[]]> =
  {
    free: [async () => (await import('./free.ts')).free, ['redis']],
    cpu: [async () => (await import('./cpu.ts')).cpu, []],
    handover: [async () => (await import('./handover.ts')).handovers, ALL],
    contended: [async () => (await import('./contended.ts')).contended, ALL],
    death: [async () => (await import('./death.ts')).death, ['postgres']],
    servers: [async () => (await import('./replaced.ts')).replaced, []],
    killed: [async () => (await import('./deaths.ts')).killed, []],
    vanished: [async () => (await import('./deaths.ts')).vanished, []],
    'vanished-5s': [async () => (await import('./deaths.ts')).vanishedWithShortTtl, []],
    outage: [async () => (await import('./deaths.ts')).outage, []],
    'killed-etcd': [async () => (await import('./deaths.ts')).killedEtcd, []],
    'killed-redis': [async () => (await import('./deaths.ts')).killedRedis, ['redis']],
    crowd: [async () => (await import('./crowd.ts')).crowd, ['redis']],
  };

/**
 * Compares the lock server with Redis, PostgreSQL, Curator and etcd. Each scenario starts its own servers. The systems
 * take turns, so that all run under the same machine load.
 */
export async function measure(): Promise<Figure[]> {
  const wanted = process.argv.slice(3);
  const names = wanted.length > 0 ? wanted : Object.keys(scenarios);
  const chosen = names.map((name) => {
    const scenario = scenarios[name];
    if (!scenario)
      throw new Error(`unknown scenario ${name}: use ${Object.keys(scenarios).join(', ')}`);
    return { name, load: scenario[0], peers: scenario[1] };
  });
  checkPeers(...chosen.flatMap(({ peers }) => peers));
  // Build before starting the API server. Otherwise the API server would close our idle connections during the build.
  build();
  await using testbed = await Testbed.open({ servingKey: 'rsa' });
  const figures: Figure[] = [];
  for (const { name, load } of chosen) {
    const scenario = await load();
    const start = performance.now();
    const found = await scenario(testbed);
    figures.push(...found);
    // Print the results immediately, because a later scenario may fail.
    const summaries = found.map((figure) => `${figure.name} ${figure.value.toPrecision(4)}`);
    const took = (performance.now() - start) / 1_000;
    console.error(`${name}, ${took.toFixed(0)} s: ${summaries.join(', ')}`);
  }
  return figures;
}
