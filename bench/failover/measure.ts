import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { findElector, findKubectl } from '../../harness/cluster/binaries.ts';
import { startPostgres } from '../../harness/databases/postgres.ts';
import { checkPeers } from '../../harness/databases/programs.ts';
import { startRedis } from '../../harness/databases/redis.ts';
import { findBuilder } from '../../harness/image/builder.ts';
import { buildClientsImage, buildProjectImage } from '../../harness/image/project.ts';
import { startTwoNodes } from '../../harness/pods/two-nodes.ts';
import { World } from '../../harness/pods/world.ts';
import { median } from '../../harness/util/statistics.ts';
import type { Figure } from '../report.ts';
import { nodeLoss, type Sample, signalFailures } from './failures.ts';
import { rowsOf } from './rows.ts';

const image = 'leasehold.test/leasehold:bench';
const clients = 'leasehold.test/clients:bench';
/** All holders of a lost node run at the same time, and a node has room for only so many Pods. */
const MAX_NODE_SAMPLES = 3;

/** The maximum ratios between two cells of the table. */
const LIMITS: readonly (readonly [cell: string, baseline: string, atMost: number])[] = [
  ['election.container', 'lock.container', 1.2],
  ['supervised.process', 'postgres.process', 3],
  ...['python', 'go', 'java'].flatMap((language) =>
    ['process', 'sigterm'].map(
      (failure) => [`${language}.${failure}`, `postgres.${failure}`, 3] as const,
    ),
  ),
];

/**
 * Measures the time from a holder's failure until its successor works, on two real nodes with default settings.
 * `--samples 5` sets the repetitions, and `--no-build` uses the images of the previous run.
 */
export async function measure(): Promise<Figure[]> {
  checkPeers('postgres', 'redis');
  const { values } = parseArgs({
    args: process.argv.slice(3),
    allowNegative: true,
    options: {
      samples: { type: 'string', default: '5' },
      build: { type: 'boolean', default: true },
    },
  });
  const builder = await findBuilder();
  if (values.build) {
    await buildProjectImage(builder, image);
    await buildClientsImage(builder, clients, image);
  }
  await using directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-bench-'));
  const archives = [
    join(directory.path, 'image.tar'),
    join(directory.path, 'clients.tar'),
  ] as const;
  await builder.save(image, archives[0]);
  await builder.save(clients, archives[1]);
  return figuresOf(await collect(archives, Number(values.samples)));
}

async function collect(archives: readonly string[], count: number): Promise<Sample[]> {
  const elector = await findElector();
  const environment = { image, clients, python: clients, kubectl: await findKubectl() };
  await using cluster = await startTwoNodes(environment, archives, 'operator.verbose=false');
  const { world: operated, network } = cluster;
  await using postgres = await startPostgres(network);
  await using redis = await startRedis(network);
  await using cleanup = new AsyncDisposableStack();
  // After SIGTERM, PostgreSQL would wait for the connections of the lost node. SIGINT closes them.
  cleanup.defer(() => {
    process.kill(postgres.pid, 'SIGINT');
  });
  const unoperated = cleanup.adopt(await World.create(operated.surroundings), (world) =>
    world.end(),
  );
  // The records are in files, and following the logs would only cost CPU time.
  for (const { logs } of [operated, unoperated]) logs.end();
  const rows = rowsOf({
    operated,
    unoperated,
    elector,
    host: network.address,
    postgresPort: postgres.port,
    redisPort: redis.port,
  });
  const samples: Sample[] = [];
  for (const phase of [
    signalFailures(cluster, rows, count),
    nodeLoss(cluster, rows, Math.min(count, MAX_NODE_SAMPLES)),
  ]) {
    for await (const sample of phase) {
      console.error(`${cellOf(sample)}: ${sample.ms.toFixed(0)} ms`);
      samples.push(sample);
    }
  }
  return samples;
}

function cellOf({ holder, failure }: Sample): string {
  return `${holder}.${failure}`;
}

function figuresOf(samples: readonly Sample[]): Figure[] {
  const timesOf = (cell: string): number[] =>
    samples.filter((sample) => cellOf(sample) === cell).map(({ ms }) => Math.round(ms));
  return [
    ...[...new Set(samples.map(cellOf))].sort().map((cell) => ({
      name: `${cell}Ms`,
      value: median(timesOf(cell)),
      meaning: `median of ${timesOf(cell).join(', ')}`,
    })),
    ...LIMITS.map(([cell, baseline, atMost]) => ({
      name: `${cell}Ratio`,
      value: median(timesOf(cell)) / median(timesOf(baseline)),
      atMost,
      meaning: `${cell}Ms over ${baseline}Ms`,
    })),
  ];
}
