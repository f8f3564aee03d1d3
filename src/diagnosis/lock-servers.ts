import type { Command, Problem } from './problem.ts';

/** The identity of the lock servers inside an embedded API server, which cannot have replicas. */
export const EMBEDDED_SERVER = 'lock-server-inside';

interface ObservedLockServer {
  readonly namespace: string;
  readonly name: string;
  readonly lease: string;
  readonly servers: readonly {
    readonly sessionState: string;
    readonly process: string | null;
    readonly pod: string | null;
  }[];
  readonly parts: number;
  readonly partsWithoutServer: readonly number[];
}

export type LockServerProblem = Problem<'no-server' | 'partitions-unserved' | 'single-server'>;

/** Returns the problems that the Leases of a lock server show, the most important first. */
export function diagnoseLockServer(observed: ObservedLockServer): LockServerProblem[] {
  const { name, namespace, lease, parts, partsWithoutServer } = observed;
  // A killed server stays a member until another server removes its entry.
  const [server, ...others] = observed.servers.filter(
    ({ sessionState }) => sessionState === 'live',
  );
  const { show, add } = serverPodCommands(name, namespace);
  if (!server) {
    return [
      {
        kind: 'no-server',
        severity: 'bad',
        cause: `lock server ${name} is not running: applications wait for its locks`,
        remedy: [
          { text: 'check why the Pods of the lock server are not running', command: show },
          {
            text: `only if the lock server was uninstalled permanently: delete the Leases whose names begin with ${lease}`,
          },
        ],
      },
    ];
  }
  const problems: LockServerProblem[] = [];
  if (partsWithoutServer.length > 0) {
    problems.push({
      kind: 'partitions-unserved',
      severity: 'warning',
      cause: `${partsWithoutServer.length} of ${parts} partitions of lock server ${name} have no server: locks in these partitions are unavailable`,
      remedy: [
        {
          text: 'if a server has just ended, others take over within seconds; otherwise check the logs of the servers',
        },
      ],
    });
  }
  if (others.length === 0 && server.process !== EMBEDDED_SERVER) {
    problems.push({
      kind: 'single-server',
      severity: 'warning',
      cause: `lock server ${name} has only one running server${server.pod ? `, in Pod ${server.pod}` : ''}: if it ends, applications wait for locks until another one has started`,
      remedy: [
        { text: 'check why no other Pod is running', command: show },
        { text: 'to add replicas', command: add },
      ],
    });
  }
  return problems;
}

/**
 * Returns commands that list and scale the Pods of a lock server, by the Helm chart's labels. Running `leasehold server`
 * locally is not suggested, because applications cannot reach a server outside the cluster.
 */
export function serverPodCommands(
  server: string,
  namespace: string,
): { readonly show: Command; readonly add: Command } {
  const which = ['-n', namespace, '-l', `leasehold.dev/server=${server}`];
  return {
    show: ['kubectl', 'get', 'deployments,pods', ...which],
    add: ['kubectl', 'scale', 'deployment', ...which, '--replicas=3'],
  };
}
