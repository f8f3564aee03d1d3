import { rejectOnAbort } from '../../../util/abort.ts';
import { withoutLease } from '../../../inspect/served.ts';
import { Failure } from '../../../cli-runtime/exit-code-of.ts';
import { EXIT, exitCodeOfSignal } from '../../../cli-runtime/exit-codes.ts';
import { openCluster } from '../../../cli-runtime/open-cluster.ts';
import { changeLine } from './change-line.ts';
import { jsonLine } from '../../../cli-runtime/output/json.ts';
import { print } from '../../../cli-runtime/output/stdout.ts';
import type { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';
import { withLocks, type Viewer, type WatchFlags } from '../../locks/with-locks.ts';

export async function watch(flags: WatchFlags, signals: SignalHandling): Promise<number> {
  const { name, output, server, allNamespaces = false } = flags;
  if (server !== undefined && name === undefined) {
    const why =
      '--server needs the name of a lock: only one lock of a lock server can be watched at a time';
    throw new Failure(EXIT.usage, why);
  }
  const cluster = await rejectOnAbort(openCluster(flags), signals.waiting);
  let state: 'new' | 'connected' | 'interrupted' = 'new';
  const viewer: Viewer = {
    changed(change) {
      const line =
        output === 'json'
          ? jsonLine(withoutLease(change))
          : changeLine(change, { namespaces: allNamespaces });
      void print(`${line}\n`);
    },
    onConnected(what) {
      const before = state;
      state = 'connected';
      if (before !== 'connected')
        printMessage(before === 'new' ? `watching ${what}` : 'watching again');
      return before === 'new';
    },
    onInterrupted(why) {
      if (state === 'connected') printMessage(`${why}; trying again`);
      state = 'interrupted';
    },
  };
  return withLocks(cluster, flags, { name: 'watch', lock: name }, async (locks) => {
    await locks.follow(flags, viewer, signals.waiting);
    return exitCodeOfSignal(signals.received ?? 'SIGINT');
  });
}
