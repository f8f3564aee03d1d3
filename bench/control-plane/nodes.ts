import { ELECTION, LOCK, withTtl } from '../../harness/pods/holders/kinds.ts';
import { figuresOf, type Ratio, samplesOf } from '../failover/cells.ts';
import { onTwoNodes } from '../failover/cluster.ts';
import { killsInOutage, signalFailures } from '../failover/failures.ts';
import type { Figure } from '../support/report.ts';

const SAMPLES = 15;
/** Longer than the default TTL, and than the term of the operator. */
const OUTAGE_MS = 30_000;
const KINDS = [LOCK, ELECTION].flatMap((kind) => [kind, withTtl(kind, '5m')]);
/** These have no limits, because they mostly show when the kubelet happens to report. */
const RATIOS = [LOCK, ELECTION].flatMap(({ name }) =>
  ['container', 'outage'].map((failure): Ratio => [`${name}-5m.${failure}`, `${name}.${failure}`]),
);

/** Compares the failover after a killed container with a TTL of 5 minutes and with the default, on two real nodes. */
export async function longTtlFailover(): Promise<Figure[]> {
  const samples = await onTwoNodes(true, (cluster) => {
    const { world } = cluster;
    // The records are in files, and following the logs would only cost CPU time.
    world.logs.end();
    const rows = KINDS.map((kind) => ({ world, kind }));
    return samplesOf(
      signalFailures(cluster, rows, SAMPLES, ['container']),
      killsInOutage(cluster, [...rows, ...rows, ...rows], OUTAGE_MS),
    );
  });
  return figuresOf(samples, RATIOS);
}
