import { readFile, rm, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program, childOf, eventually, isAlive } from '../../../harness/process/program.ts';
import {
  client,
  leaseNames,
  leftoverLeases,
  readLease,
  type Client,
} from '../../../harness/cluster/helpers.ts';

const APPLICATION = fileURLToPath(new URL('supervised.ts', import.meta.url));
/**
 * The timeout for acquiring a lock. It is shorter than the application's TTL of 600 s. A successful acquisition
 * therefore proves that the lock was released and did not just expire.
 */
const timeout = '50s';

const directory = useDirectory();
let cluster: ClusterAccess;
let namespace: string;
let kubeconfig: string;
let next: Client;
let started: Program[] = [];

beforeAll(async () => {
  cluster = await sharedCluster();
  return () => cluster.close();
});

/** Each test has its own namespace, so that leftovers of a failed test do not affect the others. */
beforeEach(async () => {
  namespace = await cluster.createNamespace();
  kubeconfig = await applicationKubeconfig(cluster, namespace);
  next = await client(cluster, namespace, { identity: 'next', ttl: '60s' });
  return async () => {
    for (const { child } of started) child.kill('SIGKILL');
    started = [];
    await next.leasehold.close();
    await cluster.deleteNamespace(namespace);
  };
});

/** Starts a command under `leasehold run`. */
function run(command: readonly string[], environment: Record<string, string> = {}): Program {
  const program = Program.start(['run', '--', ...command], {
    KUBECONFIG: kubeconfig,
    NAMESPACES: namespace,
    ...environment,
  });
  started.push(program);
  return program;
}

function application(...words: readonly string[]): string[] {
  return [process.execPath, APPLICATION, ...words];
}

async function holding(program: Program): Promise<{ pid: number; fence: bigint }> {
  const [, pid, fence] = await program.printed(/held (\d+) (\d+)/);
  return { pid: Number(pid), fence: BigInt(fence ?? 0) };
}

/**
 * Checks that the waiting client did not revoke the dead application's session. `leasehold run` must be the process
 * that revokes the session.
 */
function expectNobodyRevoked(): void {
  expect(next.events.filter(({ type }) => type === 'session-revoked')).toEqual([]);
}

async function sessions(inNamespace = namespace): Promise<string[]> {
  return (await leftoverLeases(cluster, inNamespace)).filter((name) =>
    name.startsWith('supervised-'),
  );
}

describe('when the application dies, leasehold run', () => {
  test("hands the application's lock to a waiter that has just queued, after 3 s", async () => {
    const program = run(application('live', 'killed'));
    const { pid, fence } = await holding(program);
    const waiting = next.leasehold.lock('killed').acquire({ timeout });
    await next.event('waiting');
    const killedAt = performance.now();
    process.kill(pid, 'SIGKILL');
    const held = await waiting;
    expect(performance.now() - killedAt).toBeGreaterThanOrEqual(3_000);
    expect(held.fence).toBeGreaterThan(fence);
    expectNobodyRevoked();
    const { code, errors } = await program.finished;
    expect(code).toBe(137);
    expect(errors).toMatch(
      /revoked 1 session\(s\), cleaned up 1 lock\(s\) that it held or waited for, 1 of them now held by others/,
    );
    await held.release();
    expect(await sessions()).toEqual([]);
  });

  test("releases the application's leadership after 3 s, so that another candidate leads", async () => {
    const program = run(application('live', 'led'), { ELECTION: 'led-election' });
    const { pid } = await holding(program);
    const campaign = next.leasehold.election('led-election').acquire();
    const lease = await readLease(cluster, namespace, 'led-election');
    const killedAt = performance.now();
    process.kill(pid, 'SIGKILL');
    const term = await campaign;
    expect(performance.now() - killedAt).toBeGreaterThanOrEqual(3_000);
    // This message proves that `leasehold run` released the leadership. Otherwise the leadership could have just
    // expired.
    expect((await program.finished).errors).toMatch(/gave up 1 leadership\(s\)/);
    const after = await readLease(cluster, namespace, 'led-election');
    expect(lease?.spec?.leaseTransitions).toBe(0);
    expect(after?.spec).toMatchObject({ holderIdentity: term.identity, leaseTransitions: 1 });
    await term.resign();
  });

  test('keeps the crash delay during a shutdown', { tags: 'long' }, async () => {
    const program = run(application('live', 'terminated'));
    await holding(program);
    const waiting = next.leasehold.lock('terminated').acquire({ timeout });
    await next.event('waiting');
    const killedAt = performance.now();
    program.child.kill('SIGTERM');
    await waiting;
    expect(performance.now() - killedAt).toBeGreaterThanOrEqual(3_000);
    expect(await program.finished).toMatchObject({ code: 143 });
  });

  test(
    'states a crashDelay of 0 in the session, and frees the lock',
    { tags: 'long' },
    async () => {
      const program = run(application('live', 'fenced'), { CRASH_DELAY: '0s' });
      const { pid } = await holding(program);
      const [session = ''] = await sessions();
      const { annotations } = (await readLease(cluster, namespace, session))?.metadata ?? {};
      expect(annotations).toMatchObject({ 'leasehold.dev/crash-delay': '0ms' });
      process.kill(pid, 'SIGKILL');
      expect((await program.finished).errors).toMatch(/cleaned up 1 lock/);
    },
  );

  test.each([
    ['abort', 134],
    ['exit', 3],
  ])("frees the application's lock after process.%s()", { tags: 'long' }, async (ending, code) => {
    const program = run(application(ending, `ended-by-${ending}`));
    expect(await program.finished).toMatchObject({ code });
    expect(await leaseNames(cluster, namespace)).not.toContain(`ended-by-${ending}`);
    expect(await sessions()).toEqual([]);
  });

  test(
    'removes the application from the queue of the lock that it was waiting for',
    { tags: 'long' },
    async () => {
      const held = await next.leasehold.lock('queue').acquire();
      const program = run(application('live', 'queue'));
      await program.printed(/waiting queue/);
      const pid = childOf(program.pid);
      process.kill(pid, 'SIGKILL');
      expect(await program.finished).toMatchObject({ code: 137 });
      const lease = await readLease(cluster, namespace, 'queue');
      expect(JSON.stringify(lease?.metadata.annotations)).not.toContain('queue.leasehold.dev');
      await held.release();
    },
  );

  test('frees 100 locks in each of two namespaces', { tags: 'long' }, async () => {
    const second = await cluster.createNamespace();
    await applicationKubeconfig(cluster, second);
    const locks = Array.from({ length: 100 }, (_, index) => `many-${index}`);
    const program = run(application('live', ...locks), { NAMESPACES: `${namespace} ${second}` });
    const { pid } = await holding(program);
    process.kill(pid, 'SIGKILL');
    expect((await program.finished).errors).toMatch(
      /revoked 2 session\(s\), cleaned up 200 lock\(s\)/,
    );
    for (const one of [namespace, second]) {
      expect((await leaseNames(cluster, one)).filter((name) => name.startsWith('many-'))).toEqual(
        [],
      );
      expect(await sessions(one)).toEqual([]);
    }
    await cluster.deleteNamespace(second);
  });

  test(
    "frees the application's lock even if the application used a different kubeconfig",
    { tags: 'long' },
    async () => {
      const program = run(application('live', 'own-kubeconfig'), {
        KUBECONFIG: '/nonexistent/kubeconfig',
        OWN_KUBECONFIG: kubeconfig,
      });
      const { pid } = await holding(program);
      process.kill(pid, 'SIGKILL');
      expect((await program.finished).errors).toMatch(/cleaned up 1 lock/);
      expect(await readLease(cluster, namespace, 'own-kubeconfig')).toBeUndefined();
    },
  );

  test(
    'keeps the lock after the application replaces itself with execve, and frees the lock when the new program exits',
    { tags: 'long' },
    async () => {
      const program = run(application('exec', 'replaced'));
      const { pid } = await holding(program);
      await program.printed(/replaced/);
      expect(await readLease(cluster, namespace, 'replaced')).toBeDefined();
      process.kill(pid, 'SIGKILL');
      expect(await program.finished).toMatchObject({ code: 137 });
      expect(await readLease(cluster, namespace, 'replaced')).toBeUndefined();
    },
  );
});

describe('leasehold run revokes nothing', () => {
  test('if the application has closed its client', { tags: 'long' }, async () => {
    const program = run(application('close', 'closed'));
    expect(await program.finished).toMatchObject({ code: 4, errors: '' });
    expect(await sessions()).toEqual([]);
  });

  test('if the session belongs to a child process of the command, and prints a warning immediately', async () => {
    const program = run(['sh', '-c', `"$0" "$@"; exit 9`, ...application('live', 'wrapped')]);
    const { pid } = await holding(program);
    await eventually('the remedy', () => /exec node app\.js/.test(program.errors));
    process.kill(pid, 'SIGKILL');
    expect(await program.finished).toMatchObject({ code: 9 });
    expect(program.errors.match(/is not the command itself/g)).toHaveLength(1);
    expect(program.errors).not.toMatch(/revoked/);
    const [session = ''] = await sessions();
    expect((await readLease(cluster, namespace, session))?.spec?.holderIdentity).toBe('supervised');
    expect(await readLease(cluster, namespace, 'wrapped')).toBeDefined();
  });

  test('if `leasehold run` is killed while the application keeps running', async () => {
    const program = run(application('live', 'orphaned'));
    const { pid } = await holding(program);
    const environment = await readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '');
    program.child.kill('SIGKILL');
    await eventually('the end of leasehold run', () => program.child.signalCode !== null);
    expect(isAlive(pid)).toBe(true);
    process.kill(pid, 'SIGKILL');
    expect(await readLease(cluster, namespace, 'orphaned')).toBeDefined();
    // Remove the temporary directory of `leasehold run`. That process was killed, and so could not clean up.
    const left = /LEASEHOLD_SUPERVISOR=\d+:([^\0]+)/.exec(environment)?.[1];
    if (left !== undefined) await rm(left, { recursive: true });
  });
});

describe('when the API server is unreachable, leasehold run', () => {
  /** Starts an application that holds the lock through a proxy, then cuts the proxy and kills the application. */
  async function cutOff(lock: string): Promise<{ program: Program; reconnect: () => void }> {
    const proxy = await FaultProxy.start([Number(new URL(cluster.url).port)]);
    onTestFinished(() => proxy.close());
    const url = `https://127.0.0.1:${proxy.port}`;
    const text = await readFile(kubeconfig, 'utf8');
    await writeFile(directory(lock), text.replaceAll(cluster.url, url));
    const program = run(application('live', lock), { KUBECONFIG: directory(lock) });
    const { pid } = await holding(program);
    proxy.cut();
    process.kill(pid, 'SIGKILL');
    return { program, reconnect: () => proxy.heal() };
  }

  test('retries until it can free the lock', { tags: 'long' }, async () => {
    const { program, reconnect } = await cutOff('late');
    await eventually('the news', () => /does not answer; trying/.test(program.errors));
    reconnect();
    const { code, errors } = await program.finished;
    expect(code).toBe(137);
    expect(errors).toMatch(/revoked 1 session\(s\), cleaned up 1 lock\(s\)/);
    expect(await readLease(cluster, namespace, 'late')).toBeUndefined();
  });

  test('gives up after SIGTERM, and exits with the exit code of the command', async () => {
    const { program } = await cutOff('unreachable');
    const { code, errors } = await program.end();
    expect(code).toBe(137);
    expect(errors).toMatch(
      /^leasehold: the locks of the command are freed only after their ttl: .*$/m,
    );
    expect(await readLease(cluster, namespace, 'unreachable')).toBeDefined();
  });
});

describe('leasehold run', { tags: 'long' }, () => {
  test("kills the command on the second SIGTERM, and frees the command's locks", async () => {
    const program = run(application('drain', 'drained'));
    await holding(program);
    program.child.kill('SIGTERM');
    await program.printed(/draining/);
    expect(await program.end()).toMatchObject({ code: 137 });
    expect(await readLease(cluster, namespace, 'drained')).toBeUndefined();
  });
});
