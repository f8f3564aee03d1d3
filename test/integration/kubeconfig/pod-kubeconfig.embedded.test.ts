// @module-tag long
import { mkdirSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { MAIN, Program, type Finished } from '../../../harness/process/program.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { filesForTest } from '../../standalone/support/local-server.ts';

const PRELOAD = new URL('../../../bench/support/pod-preload.ts', import.meta.url).href;
const LIBRARY = new URL('../../../src/index.ts', import.meta.url).href;
const TRY = ['exec', 'deploy', '--try'];

async function startServer(): Promise<ApiServer> {
  const server = await ApiServer.start();
  onTestFinished(() => server.stop());
  return server;
}

async function hold(server: ApiServer, lock: string): Promise<void> {
  const client = await connectToServer(server, { ttl: '1h' });
  onTestFinished(() => client.close());
  await client.lock(lock).acquire();
}

interface Kubeconfig {
  readonly 'current-context': string;
  readonly clusters: readonly [object];
  readonly users: readonly [{ readonly user: { readonly token: string } }];
  readonly contexts: readonly [{ readonly context: { namespace?: string | undefined } }];
}

const configOf = (server: ApiServer): Kubeconfig => JSON.parse(server.kubeconfig()) as Kubeconfig;

function kubeconfigIn(server: ApiServer, namespace: string | undefined): string {
  const config = configOf(server);
  config.contexts[0].context.namespace = namespace;
  return JSON.stringify(config);
}

/** Imitates a Pod of a new cluster, in which the lock `home` is taken. An empty namespace omits that file. */
async function createPod(namespace = 'default') {
  const home = await startServer();
  await hold(home, 'home');
  const files = filesForTest();
  files.write('token', configOf(home).users[0].user.token);
  files.write('ca.crt', home.ca);
  if (namespace !== '') files.write('namespace', namespace);
  const { hostname, port } = new URL(home.url);
  const env = {
    HOME: files.path(),
    KUBECONFIG: '',
    KUBERNETES_SERVICE_HOST: hostname,
    KUBERNETES_SERVICE_PORT: port,
    LEASEHOLD_BENCH_SERVICE_ACCOUNT: files.path(),
    NODE_OPTIONS: `--import ${PRELOAD}`,
  };
  const program = (options: object, rest: string): string =>
    `const { connect } = await import('${LIBRARY}');
    const leasehold = await connect(${JSON.stringify(options)}).catch((error) => {
      console.log(error.code, error.message);
      process.exit();
    });
    ${rest}`;
  return {
    home,
    files,
    env,
    program,
    setKubeconfig: (text: string) => void (env.KUBECONFIG = files.write('kubeconfig', text)),
    start: (...words: string[]): Program => Program.start(words, env),
    run: (...words: string[]): Promise<Finished> => Program.start(words, env).finished,
    /** Returns `at home` or `elsewhere`, or the error of `connect`. */
    connect: async (options: object = {}): Promise<string> => {
      const rest = `console.log((await leasehold.lock('home').tryAcquire()) ? 'elsewhere' : 'at home');
        await leasehold.close();`;
      const args = ['--input-type=module', '--eval', program(options, rest)];
      const { output, errors } = await Program.spawn(process.execPath, args, env).finished;
      return output.trim() || errors;
    },
  };
}

/** A CI runner whose `KUBECONFIG` names the cluster to which it deploys. There, the lock `deploy` is taken. */
async function createRunner() {
  const [pod, remote] = [await createPod(), await startServer()];
  await hold(remote, 'deploy');
  pod.setKubeconfig(remote.kubeconfig());
  return { ...pod, remote, context: configOf(remote)['current-context'] };
}

describe('in a Pod whose kubeconfig names another cluster', () => {
  test('connect() fails, and both choices of its message work', async () => {
    const { connect, context, remote } = await createRunner();
    const error = await connect();
    expect(error).toMatch(/^CONFIGURATION .*option inCluster: true.*option context/);
    expect(error).toContain(remote.url);
    expect(await connect({ namespace: 'default' })).toBe(error);
    expect(await connect({ inCluster: true })).toBe('at home');
    expect(await connect({ context })).toBe('elsewhere');
    expect(await connect({ context, inCluster: true })).toMatch(/^INVALID_ARGUMENT /);
  });

  test('exec fails, and both choices of its message work', async () => {
    const { run } = await createRunner();
    const { code, errors } = await run(...TRY, '--', 'true');
    expect(code).toBe(78);
    const [own = [], other = []] = [...errors.matchAll(/pass (.*?) \(/g)].map(([, flags = '']) =>
      flags.split(' '),
    );
    expect(await run(...own, ...TRY, '--', 'true')).toMatchObject({ code: 0 });
    expect(await run(...TRY, ...other, '--', 'true')).toMatchObject({ code: 75 });
  });

  test.each(['elect x -- true', 'reserve x --owner a', 'unreserve x --owner a'])(
    '%s fails',
    async (line) => {
      const { code, errors } = await (await createRunner()).run(...line.split(' '));
      expect(code).toBe(78);
      expect(errors).toContain('--in-cluster');
    },
  );

  test('commands that show follow the kubeconfig, unless they get --in-cluster', async () => {
    const { run } = await createRunner();
    expect((await run('ls')).output).toMatch(/^deploy /m);
    expect((await run('ls', '--in-cluster')).output).toMatch(/^home /m);
  });

  test("a command that --in-cluster suggests acts on the Pod's cluster", async () => {
    const { run, env } = await createRunner();
    const { output } = await run('resize', 'x', '--permits', '0', '-y', '--in-cluster');
    const [, words = ''] = /To end the pause: (?:npx )?leasehold (resume .*)/.exec(output) ?? [];
    await Program.spawn('sh', ['-c', `"$0" "$1" ${words} -y`, process.execPath, MAIN], env)
      .finished;
    expect(await run('exec', 'x', '--try', '--in-cluster', '--', 'true')).toMatchObject({
      code: 0,
    });
  });

  test.each([
    'sidecar --port 0',
    'server orders --port 0 --http-port 0 --advertise 127.0.0.1',
    'operator --port 0',
  ])('%s ignores the kubeconfig', async (line) => {
    const pod = await createPod();
    // A program that followed or checked this kubeconfig would fail.
    pod.setKubeconfig('{');
    const program = pod.start(...line.split(' '));
    onTestFinished(async () => {
      await program.killAll();
    });
    await expect
      .poll(() => program.output + program.errors)
      .toMatch(/listening|serves|leading|is ready/i);
  });

  test('the file ~/.kube/config counts like KUBECONFIG', async () => {
    const { files, connect } = await createPod();
    mkdirSync(files.path('.kube'));
    files.write('.kube/config', (await startServer()).kubeconfig());
    expect(await connect()).toMatch(/^CONFIGURATION .*~\/\.kube\/config names/);
  });
});

describe('in a Pod whose kubeconfig has no current context', () => {
  /** As GitLab's agent writes it: one context for each cluster. */
  function contextsOf(servers: Readonly<Record<string, ApiServer>>): string {
    const all = Object.entries(servers).map(([name, server]) => ({ name, ...configOf(server) }));
    return JSON.stringify({
      clusters: all.map(({ name, clusters }) => ({ ...clusters[0], name })),
      users: all.map(({ name, users }) => ({ ...users[0], name })),
      contexts: all.map(({ name }) => ({ name, context: { cluster: name, user: name } })),
    });
  }

  test('a context of another cluster makes clients choose', async () => {
    const { home, remote, setKubeconfig, connect, run } = await createRunner();
    setKubeconfig(contextsOf({ staging: home, production: remote }));
    const { code, errors } = await run(...TRY, '--', 'true');
    expect(code).toBe(78);
    expect(errors).toMatch(
      /context production names .*--in-cluster.*--context.* staging, production/,
    );
    expect(await run(...TRY, '--context', 'production', '--', 'true')).toMatchObject({ code: 75 });
    expect(await connect()).toMatch(/^CONFIGURATION .*has no current context/);
    expect(await connect({ inCluster: true })).toBe('at home');
    expect((await run('ls')).output).toMatch(/^home /m);
  });

  test("contexts of the Pod's own cluster need no option", async () => {
    const { home, setKubeconfig, connect } = await createPod();
    setKubeconfig(contextsOf({ a: home, b: home }));
    expect(await connect()).toBe('at home');
  });
});

describe('in a Pod whose kubeconfig', () => {
  test('names another namespace, a client must choose one', async () => {
    const { home, setKubeconfig, connect, run } = await createPod('billing');
    setKubeconfig(kubeconfigIn(home, 'default'));
    expect(await connect()).toMatch(
      /^CONFIGURATION .*is billing, .*--in-cluster.*--namespace default/,
    );
    expect(await connect({ namespace: 'default' })).toBe('at home');
    expect((await run('ls')).output).toContain('home');
  });

  test("names no namespace, clients and ls use the Pod's", async () => {
    const { home, setKubeconfig, env, program, run } = await createPod('billing');
    setKubeconfig(kubeconfigIn(home, undefined));
    const script = program({}, 'console.log(leasehold.namespace); await leasehold.close();');
    const args = ['--input-type=module', '--eval', script];
    expect((await Program.spawn(process.execPath, args, env).finished).output).toBe('billing\n');
    expect(JSON.parse((await run('ls', '-o', 'json')).output)).toMatchObject({
      namespace: 'billing',
    });
  });

  test.each<[string, (home: ApiServer) => string]>([
    ['is empty', () => ''],
    ['has no current context', () => 'contexts: [{ name: a, context: { namespace: b } }]'],
    ["names the Pod's cluster and namespace", (home) => kubeconfigIn(home, 'default')],
  ])('%s, a client needs no option', async (_, text) => {
    const { home, setKubeconfig, connect } = await createPod();
    setKubeconfig(text(home));
    expect(await connect()).toBe('at home');
  });

  test('cannot be read, a client fails unless it has inCluster', async () => {
    const { setKubeconfig, connect } = await createPod();
    setKubeconfig('{');
    expect(await connect()).toMatch(/^CONFIGURATION .*is not YAML.*inCluster/);
    expect(await connect({ inCluster: true })).toBe('at home');
  });
});

describe('in a Pod without the file namespace', () => {
  test('connect() fails, and both remedies of its message work', async () => {
    const { connect, files } = await createPod('');
    expect(await connect()).toMatch(/^CONFIGURATION .*has no file "namespace"/);
    expect(await connect({ namespace: 'default' })).toBe('at home');
    files.write('namespace', 'default');
    expect(await connect()).toBe('at home');
  });

  test('ls fails, unless it lists all namespaces', async () => {
    const { run } = await createPod('');
    expect(await run('ls')).toMatchObject({ code: 78 });
    expect((await run('ls', '-A')).output).toContain('home');
  });
});

test('the supervisor frees the locks of an application that has chosen its cluster and namespace', async () => {
  const { run, env, program, setKubeconfig } = await createPod('');
  setKubeconfig((await startServer()).kubeconfig());
  const script = program(
    { inCluster: true, namespace: 'default', ttl: '1h', crashDelay: 0 },
    "await leasehold.lock('deploy').acquire(); console.log('holds'); process.exit();",
  );
  // The supervisor drops NODE_OPTIONS, but keeps the arguments of Node.
  const supervise = ['--import', PRELOAD, MAIN, 'run', '--', process.execPath];
  const args = [...supervise, '--input-type=module', '--eval', script];
  const { output } = await Program.spawn(process.execPath, args, env).finished;
  expect(output).toBe('holds\n');
  expect(await run(...TRY, '--in-cluster', '-n', 'default', '--', 'true')).toMatchObject({
    code: 0,
  });
});

test('--in-cluster fails outside of a Pod', async () => {
  const env = { KUBERNETES_SERVICE_HOST: '' };
  const { code, errors } = await Program.start(['ls', '--in-cluster'], env).finished;
  expect(code).toBe(78);
  expect(errors).toContain('KUBERNETES_SERVICE_HOST');
});
