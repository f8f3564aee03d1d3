import { deadlocksIn } from '../../../inspect/deadlocks.ts';
import { withoutLease } from '../../../inspect/served.ts';
import { deadlockLines, listing } from './listing.ts';
import { jsonListLines } from '../../../cli-runtime/output/json.ts';
import { printLines } from '../../../cli-runtime/output/stdout.ts';
import { openCluster } from '../../../cli-runtime/open-cluster.ts';
import { withLocks, type LockListing, type ListFlags } from '../../locks/with-locks.ts';

export async function list(flags: ListFlags): Promise<number> {
  const { allNamespaces = false, output, server } = flags;
  const cluster = await openCluster(flags);
  return withLocks(cluster, flags, { name: 'ls' }, async (locks) => {
    const listed = await locks.list(flags);
    const { snapshot, facts } = listed;
    const deadlocks = flags.deadlocks && deadlocksIn(snapshot);
    if (output === 'json') {
      const head = {
        namespace: allNamespaces ? null : cluster.namespace,
        serverTime: new Date(snapshot.at).toISOString(),
        server,
      };
      await printLines(jsonListLines(head, deadlocks ?? itemsOf(listed)));
    } else if ((deadlocks ?? facts).length === 0) {
      await listed.printEmpty();
    } else {
      const style = {
        namespaces: allNamespaces,
        wide: output === 'wide',
        titles: flags.headers,
      };
      const lines = deadlocks ? deadlockLines(deadlocks, style) : listing(snapshot, facts, style);
      await printLines(lines);
    }
    return listed.end();
  });
}

function* itemsOf({ snapshot, facts }: LockListing): Generator<object, void, undefined> {
  for (const view of snapshot.views(facts)) yield withoutLease(view);
}
