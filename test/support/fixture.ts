import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, beforeEach, expect } from 'vitest';
import type { Lease } from '../../src/protocol/lease.ts';
import { applicationKubeconfig, kubeconfigFile, podOf } from '../../harness/cluster/application.ts';
import type { PolicyRule } from '../../harness/cluster/objects.ts';
import { sharedCluster } from '../../harness/cluster/shared.ts';
import { LONG_TERM, LONG_TTL } from '../../harness/util/durations.ts';
import { leasePath, readLease } from '../../harness/cluster/helpers.ts';
import { Program, type Finished } from '../../harness/process/program.ts';

/** The CLI commands that tests run with the RBAC permissions of an application. All other commands run as the admin. */
const APPLICATION_COMMANDS = new Set(['elect', 'exec', 'reserve', 'run', 'sidecar', 'unreserve']);

/**
 * Default flags with long timeouts for each command, so that nothing expires on a busy machine. If a test passes any of
 * a command's flags itself, none of these defaults are added.
 */
const LONG_DURATIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  exec: { '--ttl': LONG_TTL },
  reserve: { '--ttl': LONG_TTL },
  sidecar: { '--ttl': LONG_TTL },
  server: { '--ttl': LONG_TTL },
  elect: {
    '--lease-duration': LONG_TERM.leaseDuration,
    '--renew-deadline': LONG_TERM.renewDeadline,
  },
};

export type Fixture = Awaited<ReturnType<typeof createFixture>>;

/** Creates a namespace, and helpers that run the CLI in it. */
async function createFixture() {
  const cluster = await sharedCluster();
  const namespace = await cluster.createNamespace();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-cli-'));
  const environment = { KUBECONFIG: cluster.kubeconfigPath };
  const application = { KUBECONFIG: await applicationKubeconfig(cluster, namespace) };
  let files = 0;

  /** Starts a CLI command in the fixture's namespace, unless the arguments select another namespace. */
  const start = (...args: readonly string[]): Program => {
    const [command = '', ...rest] = args;
    const user = APPLICATION_COMMANDS.has(command) ? application : environment;
    const durations = Object.entries(LONG_DURATIONS[command] ?? {});
    const defaults = durations.some(([flag]) => rest.includes(flag)) ? [] : durations.flat();
    // Put these options before the test's arguments, because everything after `--` belongs to the wrapped command.
    return Program.start([command, '-n', namespace, ...defaults, ...rest], user);
  };
  const run = (...args: readonly string[]): Promise<Finished> => start(...args).finished;

  /** Starts a lock server on free ports, so that many tests can run at a time. */
  const serve = (name: string, ...options: readonly string[]): Program => {
    const ports = ['--port', '0', '--http-port', '0', '--advertise', '127.0.0.1'];
    return start('server', name, ...ports, ...options);
  };

  /** Writes a temporary file, such as a kubeconfig, and returns its path. */
  const file = async (text: string): Promise<string> => {
    files += 1;
    const path = join(directory, `file-${files}`);
    await writeFile(path, text, { mode: 0o600 });
    return path;
  };

  return {
    cluster,
    namespace,
    directory,
    environment,
    start,
    run,
    serve,
    file,

    /** Returns the environment for a program that calls `connect()` without a namespace. */
    async programEnvironment(): Promise<{ KUBECONFIG: string }> {
      const config = JSON.parse(await readFile(application.KUBECONFIG, 'utf8')) as {
        contexts: { context: { namespace?: string } }[];
      };
      for (const { context } of config.contexts) context.namespace = namespace;
      return { KUBECONFIG: await file(JSON.stringify(config)) };
    },

    /** Returns the path of a kubeconfig for a user who has only these permissions in the namespace. */
    async user(name: string, rules: readonly PolicyRule[]): Promise<string> {
      await cluster.grant(namespace, { kind: 'User', name }, rules);
      const user = await cluster.clientCertificate(name);
      return kubeconfigFile(cluster, `${namespace}.${name}`, user);
    },

    /** Creates a Pod in the namespace, and grants these permissions to the Pod's ServiceAccount. */
    async pod(
      name: string,
      serviceAccount: string,
      rules: readonly PolicyRule[] = [],
    ): ReturnType<typeof podOf> {
      const subject = { kind: 'ServiceAccount', name: serviceAccount, namespace } as const;
      if (rules.length > 0) await cluster.grant(namespace, subject, rules);
      return podOf(cluster, namespace, name, serviceAccount);
    },

    /** Runs a command with `-o json`, checks its exit code and returns the parsed output. */
    async json<T = Record<string, unknown>>(code: number, ...args: readonly string[]): Promise<T> {
      const finished = await run(...args, '-o', 'json');
      expect(finished, finished.errors).toMatchObject({ code });
      return JSON.parse(finished.output) as T;
    },

    create: (lease: Pick<Lease, 'spec'> & { readonly metadata: object }): Promise<Lease> =>
      cluster.expect<Lease>('POST', leasePath(namespace), lease),

    /** Returns undefined if the Lease does not exist. */
    lease: (name: string): Promise<Lease | undefined> => readLease(cluster, namespace, name),

    /** Throws if the Lease does not exist. */
    mustLease: (name: string): Promise<Lease> =>
      cluster.expect<Lease>('GET', leasePath(namespace, name)),

    async deleteLease(name: string): Promise<void> {
      await cluster.expect('DELETE', leasePath(namespace, name));
    },

    /** Returns the number of waiters for a lock. */
    async waiters(lock: string): Promise<number> {
      const { annotations = {} } = (await readLease(cluster, namespace, lock))?.metadata ?? {};
      return Object.keys(annotations).filter((key) => key.startsWith('queue.')).length;
    },

    /** Returns the `reason` field of each Kubernetes Event about this Lease. */
    async eventsAbout(name: string): Promise<string[]> {
      const { items } = await cluster.expect<{
        items: { involvedObject: { name: string; kind: string }; reason: string }[];
      }>('GET', `/api/v1/namespaces/${namespace}/events`);
      return items
        .filter(({ involvedObject: { kind, name: about } }) => kind === 'Lease' && about === name)
        .map(({ reason }) => reason);
    },

    async remove(): Promise<void> {
      await rm(directory, { recursive: true });
      await cluster.deleteNamespace(namespace);
      cluster.close();
    },
  };
}

/** Creates a fresh fixture for each test, so that tests cannot affect each other. */
export function useFixture(): () => Fixture {
  return fixtureFrom(beforeEach);
}

/** Creates one fixture for all tests of a file, so that they can share the objects that `beforeAll` creates. */
export function useSharedFixture(): () => Fixture {
  return fixtureFrom(beforeAll);
}

function fixtureFrom(hook: (setUp: () => Promise<unknown>) => void): () => Fixture {
  let fixture: Fixture | undefined;
  hook(async () => {
    const created = await createFixture();
    fixture = created;
    return () => created.remove();
  });
  return () => {
    if (!fixture) throw new Error('the fixture is only available after its hook has run');
    return fixture;
  };
}
