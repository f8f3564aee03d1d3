import { mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { connect } from '../../../src/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { eventually, MAIN, Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { LARGE_VERSION } from '../../../harness/cluster/large-version.ts';

const directory = useDirectory();

function dev(...words: readonly string[]): Program {
  return Program.start(['dev', ...words], { TMPDIR: directory() });
}

async function kubeconfigOf(program: Program): Promise<string> {
  const [, file = ''] = await program.printed(/^export KUBECONFIG=(\S+)$/m);
  await program.printed(/is ready/);
  return file;
}

describe('leasehold dev', () => {
  it('runs until it receives a signal, and then removes its kubeconfig', async () => {
    const program = dev();
    const kubeconfig = await kubeconfigOf(program);
    expect((await stat(kubeconfig)).mode & 0o777).toBe(0o600);
    const leasehold = await connect({ kubeconfig, ttl: LONG_TTL });
    const fence = await leasehold.lock('a').run(({ fence }) => fence);
    expect(fence).toBeGreaterThan(0n);
    await leasehold.close();
    expect(await program.end()).toMatchObject({ code: 0, errors: '' });
    await expect(stat(kubeconfig)).rejects.toMatchObject({ code: 'ENOENT' });
  });

  it(
    'serves a dashboard and prints its URL as a shell comment, unless --no-dashboard is set',
    { tags: 'long' },
    async () => {
      const program = dev();
      const kubeconfig = await kubeconfigOf(program);
      const [, address = ''] = await program.printed(/^# In the browser: (\S+)$/m);
      const cookie = (await fetch(address)).headers.get('set-cookie')?.split(';')[0] ?? '';
      const leasehold = await connect({ kubeconfig, ttl: LONG_TTL });
      await leasehold.lock('shown').acquire();
      const { origin } = new URL(address);
      const view = await eventually('the lock on its page', async () => {
        const page = await fetch(`${origin}/pages/lock/default/shown`, { headers: { cookie } });
        return ((await page.json()) as { view?: object }).view;
      });
      expect(view).toMatchObject({ name: 'shown', state: 'held' });
      await leasehold.close();
      expect(await program.end()).toMatchObject({ code: 0, errors: '' });

      const quiet = dev('--no-dashboard');
      await kubeconfigOf(quiet);
      expect((await quiet.end()).output).not.toContain('http://');
    },
  );

  it('gives higher fencing tokens after a restart without a state', { tags: 'long' }, async () => {
    const fences: bigint[] = [];
    for (const turns of [20, 1]) {
      const program = dev('--no-dashboard');
      const leasehold = await connect({ kubeconfig: await kubeconfigOf(program), ttl: LONG_TTL });
      for (let turn = 0; turn < turns; turn += 1)
        fences.push(await leasehold.lock('kept').run(({ fence }) => fence));
      await leasehold.close();
      await program.end();
    }
    expect(fences.at(-1)).toBeGreaterThan(fences.at(-2) ?? Infinity);
  });

  it(
    'persists its state in a file, so that fencing tokens keep growing after a restart',
    { tags: 'long' },
    async () => {
      const state = directory('state.json');
      const kubeconfig = directory('kubeconfig');
      const fences: bigint[] = [];
      const servedFences: bigint[] = [];
      for (let run = 0; run < 2; run += 1) {
        const program = dev('--state', state, '--kubeconfig', kubeconfig);
        await kubeconfigOf(program);
        const leasehold = await connect({ kubeconfig, ttl: LONG_TTL });
        fences.push(await leasehold.lock('kept').run(({ fence }) => fence));
        const served = await leasehold.server('orders').lock('kept').acquire();
        servedFences.push(served.fence);
        await leasehold.close();
        expect(await program.end('SIGINT')).toMatchObject({ code: 0 });
      }
      expect((await stat(state)).mode & 0o777).toBe(0o600);
      expect(fences[1]).toBeGreaterThan(fences[0] ?? 0n);
      expect(servedFences[1]).toBeGreaterThan(servedFences[0] ?? 0n);
    },
  );

  it(
    'raises the resourceVersion of a saved state to --initial-resource-version, and keeps the raised version after a restart',
    { tags: 'long' },
    async () => {
      const fences: bigint[] = [];
      for (const flags of [[], ['--initial-resource-version', String(LARGE_VERSION)], []]) {
        const program = dev('--no-dashboard', '--state', directory('large.json'), ...flags);
        const leasehold = await connect({ kubeconfig: await kubeconfigOf(program), ttl: LONG_TTL });
        fences.push(await leasehold.lock('kept').run(({ fence }) => fence));
        await leasehold.close();
        expect(await program.end()).toMatchObject({ code: 0, errors: '' });
      }
      const [small = 0n, large = 0n, restarted = 0n] = fences.map((fence) => fence / 65_536n);
      expect(small).toBeLessThan(2n ** 47n);
      expect(large).toBeGreaterThan(LARGE_VERSION);
      expect(restarted).toBeGreaterThan(large);
      expect(restarted).toBeLessThan(large + 10_000n);
    },
  );

  it('rejects an invalid --initial-resource-version with a usage error', async () => {
    const { code, errors } = await dev('--initial-resource-version', '1e18').finished;
    expect(code).toBe(64);
    expect(errors).toContain('--initial-resource-version must be an integer from 1 to');
  });

  it('prints a one-line error if the port is in use', async () => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    const { port } = other.address() as AddressInfo;
    const { code, errors } = await dev('--port', String(port)).finished;
    other.close();
    expect(code).toBe(71);
    expect(errors).toMatch(/^leasehold: port \d+ is taken .*\n$/);
  });

  it('refuses to overwrite a kubeconfig or load a state file that another program created', async () => {
    const file = directory('own.yaml');
    await writeFile(file, 'apiVersion: v1\nkind: Config\n');
    expect((await dev('--kubeconfig', file).finished).code).toBe(74);
    expect((await dev('--state', file).finished).code).toBe(74);
    expect(await readFile(file, 'utf8')).toBe('apiVersion: v1\nkind: Config\n');
  });

  it('logs requests with --verbose', async () => {
    const program = dev('--verbose');
    const kubeconfig = await kubeconfigOf(program);
    const leasehold = await connect({ kubeconfig, ttl: LONG_TTL });
    await leasehold.close();
    expect((await program.end()).errors).toMatch(/^leasehold: POST \/apis\/\S+ 201$/m);
  });
});

describe('leasehold dev with a command', () => {
  const LOCK = [process.execPath, MAIN, 'exec', 'a', '--ttl', LONG_TTL, '--'];

  it('leaves stdout to the command, exits with its code, and removes the kubeconfig', async () => {
    const script = 'printf %s "$KUBECONFIG"; exit 7';
    const { code, output, errors } = await dev('--', 'sh', '-c', script).finished;
    expect(code).toBe(7);
    expect(errors).toContain(`export KUBECONFIG=${output}\n`);
    await expect(stat(output)).rejects.toMatchObject({ code: 'ENOENT' });
  });

  it(
    'uses the local server, whichever cluster or proxy the environment names',
    { tags: 'long' },
    async () => {
      let connections = 0;
      await using other = createServer((socket) => {
        connections += 1;
        socket.destroy();
      });
      await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
      const port = String((other.address() as AddressInfo).port);
      const url = `http://127.0.0.1:${port}`;
      const removed = {
        KUBERNETES_SERVICE_HOST: '127.0.0.1',
        KUBERNETES_SERVICE_PORT: port,
        KUBERNETES_MASTER: url,
        HELM_KUBEAPISERVER: url,
        LEASEHOLD_URL: url,
      };
      const environment = { ...removed, KUBECONFIG: directory('missing'), HTTPS_PROXY: url };
      const printNames = [process.execPath, '--print', 'Object.keys(process.env).join()'];
      const program = Program.start(['dev', '--', ...LOCK, ...printNames], environment);
      const names = (await program.finished).output.trim().split(',');
      expect(names).toEqual(expect.arrayContaining(['LEASEHOLD_FENCE', 'HTTPS_PROXY']));
      expect(names.filter((name) => name in removed)).toEqual([]);
      expect(connections).toBe(0);
    },
  );

  it.each(['SIGTERM', 'SIGINT', 'SIGHUP'] as const)(
    'forwards %s, and serves until the command has exited',
    { tags: 'long' },
    async (signal) => {
      const script = `trap 'exec "$@" echo locked' TERM INT HUP; echo up; while :; do sleep 0.1; done`;
      const program = dev('--', 'sh', '-c', script, 'sh', ...LOCK);
      await program.printed(/up/);
      expect(await program.end(signal)).toMatchObject({ code: 0, output: 'up\nlocked\n' });
    },
  );

  it('exits with 127 if the command is not found', async () => {
    expect(await dev('--', directory('missing')).finished).toMatchObject({ code: 127 });
  });

  it('stops the command if the state can no longer be saved', async () => {
    await mkdir(directory('states'));
    const script = 'echo up; read line; exec "$@" cat';
    const program = dev(
      '--state',
      directory('states/dev.json'),
      '--',
      'sh',
      '-c',
      script,
      'sh',
      ...LOCK,
    );
    await program.printed(/up/);
    await rename(directory('states'), directory('moved'));
    const { code, errors } = await program.goOn();
    expect(code).toBe(74);
    expect(errors).toContain('dev.json cannot be written');
  });
});
