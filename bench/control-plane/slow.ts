import { setTimeout as sleep } from 'node:timers/promises';
import { startCluster } from '../../harness/cluster/server.ts';
import { SlowWebhook } from '../../harness/cluster/slow-webhook.ts';
import { sum } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import { Holders, KINDS } from './holders.ts';

const HOLDERS = 3;
/** Time for the first acquisition, which takes up to two slow writes. */
const WARM_UP_MS = 20_000;
const SAMPLES = 600;
const SAMPLE_EVERY_MS = 100;

interface Column {
  readonly name: string;
  readonly delayMs: () => number;
  /** Whether writes are slow before the holders start. Otherwise they become slow when the measurement starts. */
  readonly isFromStart?: boolean;
  /** The lowest share that leasehold's holders should reach. */
  readonly atLeast?: number;
}

const COLUMNS: readonly Column[] = [
  { name: '1s', delayMs: () => 1_000, atLeast: 100 },
  { name: '2.5s', delayMs: () => 2_500, atLeast: 100 },
  { name: '4.5s', delayMs: () => 4_500, atLeast: 100 },
  { name: '4.5sFromStart', delayMs: () => 4_500, isFromStart: true, atLeast: 100 },
  { name: '0to4.5s', delayMs: () => 4_500 * Math.random(), atLeast: 100 },
  { name: '4.2to4.8s', delayMs: () => 4_200 + 600 * Math.random(), atLeast: 100 },
  { name: '5.5s', delayMs: () => 5_500 },
  { name: '8s', delayMs: () => 8_000 },
];

/** Measures the share of a minute for which a holder works while every write is slow. */
export async function slowWrites(): Promise<Figure[]> {
  await using cluster = await startCluster({ servingKey: 'rsa' });
  using webhook = await SlowWebhook.start(cluster);
  const measure = async (column: Column): Promise<Figure[]> => {
    const namespace = await cluster.createNamespace();
    if (column.isFromStart) webhook.delays.set(namespace, column.delayMs);
    await using holders = new Holders();
    await holders.start({ kubeconfigPath: cluster.kubeconfigPath, namespace }, HOLDERS);
    await sleep(WARM_UP_MS);
    webhook.delays.set(namespace, column.delayMs);
    const samples: number[][] = [];
    while (samples.length < SAMPLES) {
      await sleep(SAMPLE_EVERY_MS);
      samples.push(KINDS.map((kind) => holders.of(kind).filter((one) => one.isWorking()).length));
    }
    webhook.delays.delete(namespace);
    return KINDS.map((kind, index) => ({
      name: `${kind}.${column.name}`,
      value: (100 * sum(samples.map((working) => working[index] ?? 0))) / (SAMPLES * HOLDERS),
      atLeast: kind === 'election' || kind === 'lock' ? column.atLeast : undefined,
      meaning: `% of the time; ${sum(holders.of(kind).map((one) => one.starts()))} starts of ${HOLDERS} holders`,
    }));
  };
  return (await Promise.all(COLUMNS.map(measure))).flat();
}
