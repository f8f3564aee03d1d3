import { deadlocksIn } from '../../inspect/deadlocks.ts';
import { withoutLease } from '../../inspect/served.ts';
import { deadlockLines, listing } from '../output/listing.ts';
import { jsonListLines } from '../output/json.ts';
import { printLines } from '../output/stdout.ts';
import { openCluster } from '../open-cluster.ts';
import { withLocks, type ListFlags } from './with-locks.ts';

export async function list(flags: ListFlags): Promise<number> {
  const { allNamespaces = false, output, server } = flags;
  const cluster = await openCluster(flags);
  const words = ['ls', '--server', server ?? ''];
  return withLocks(cluster, flags, { words }, async (locks) => {
    const listed = await locks.list(flags);
    const { snapshot, facts } = listed;
    const deadlocks = flags.deadlocks && deadlocksIn(snapshot);
    if (output === 'json') {
      const head = {
        namespace: allNamespaces ? null : cluster.namespace,
        serverTime: new Date(snapshot.at).toISOString(),
        server,
      };
      const views =
        server === undefined
          ? snapshot.views(facts)
          : facts.map((one) => withoutLease(snapshot.view(one)));
      await printLines(jsonListLines(head, deadlocks ?? views));
    } else if ((deadlocks ?? facts).length === 0) {
      await listed.none();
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
