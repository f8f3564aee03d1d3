/** Builds the code of the Next.js guide as printed, with the real Next.js, and runs its standalone output. */
import { cp, mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { applicationUser } from '../../../harness/cluster/application.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { childOf, Program } from '../../../harness/process/program.ts';
import { buildIfChanged, DIST } from '../../support/built.ts';
import { useDirectory } from '../../support/directory.ts';
import { useFixture } from '../../support/fixture.ts';

const GUIDE = 'docs/guides/nextjs.md';
const FILES = [
  'lib/leasehold.ts',
  'app/invoices/route.ts',
  'instrumentation.ts',
  'next.config.mjs',
];
const DEPENDENCIES = {
  next: '16.5.3',
  react: '19.3.1',
  'react-dom': '19.3.1',
  typescript: '7.1.2',
  '@types/node': '26.6.13',
  '@types/react': '19.3.5',
};
const NO_TELEMETRY = { NEXT_TELEMETRY_DISABLED: '1' };
const BUILD_TIMEOUT_MS = 900_000;

/** The application's own code. A request holds its lock until the test writes to stdin. */
const WORK = `
import { once } from 'node:events';
import { untilAborted } from 'leasehold';
import { getLeasehold } from './leasehold';

const seen = globalThis as { leaderClient?: unknown };

export async function sendOpenInvoices({ signal }: { signal: AbortSignal }) {
  console.log('sending, same client: ' + (seen.leaderClient === (await getLeasehold())));
  await once(process.stdin, 'data', { signal });
}

export async function reconcileUntil(signal: AbortSignal) {
  seen.leaderClient = await getLeasehold();
  console.log('leading');
  await untilAborted(signal);
}
`;

const directory = useDirectory();
const fixture = useFixture();

beforeAll(async () => {
  const manifest = { private: true, scripts: { build: 'next build' }, dependencies: DEPENDENCIES };
  await write('package.json', JSON.stringify(manifest));
  await write('lib/work.ts', WORK);
  for (const file of FILES) await write(file, codeBlockWith(GUIDE, `// ${file}\n`));
  await npm('install', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund');
  // `npm pack` would rebuild `dist` while other tests use it.
  await buildIfChanged();
  await cp(DIST, directory('project/node_modules/leasehold/dist'), { recursive: true });
  await cp('package.json', directory('project/node_modules/leasehold/package.json'));
  await npm('run', 'build');
  // Keep only what an image would contain.
  await rename(directory('project/.next/standalone'), directory('image'));
  await rm(directory('project'), { recursive: true });
}, BUILD_TIMEOUT_MS);

async function write(file: string, text: string): Promise<void> {
  const path = directory(`project/${file}`);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, text);
}

/** Runs npm in the project, without access to a cluster. */
async function npm(...args: readonly string[]): Promise<void> {
  const program = startIn('project', ['npm', ...args], { KUBECONFIG: directory('missing') });
  const { code, output, errors } = await program.finished;
  expect(code, output + errors).toBe(0);
}

function startIn(
  folder: string,
  words: readonly string[],
  variables: Record<string, string>,
): Program {
  const environment = { ...NO_TELEMETRY, KUBERNETES_SERVICE_HOST: '', ...variables };
  return Program.spawn(
    'sh',
    ['-c', 'cd "$0" && exec "$@"', directory(folder), ...words],
    environment,
  );
}

/** Returns the command that tini starts in the guide's Dockerfile. */
function containerCommand(): string[] {
  const lists = codeBlockWith(GUIDE, 'ENTRYPOINT').match(/\[.*\]/g) ?? [];
  const words = lists.flatMap((list) => JSON.parse(list) as string[]);
  return words.slice(words.indexOf('--') + 1);
}

async function startReplica(kubeconfig: string) {
  const port = String(await freePort());
  const variables = { KUBECONFIG: kubeconfig, HOSTNAME: '127.0.0.1', PORT: port };
  const program = startIn('image', containerCommand(), variables);
  onTestFinished(async () => {
    await program.killAll();
  });
  await program.printed(/Ready/);
  const request = (method: string): Promise<string> =>
    fetch(`http://127.0.0.1:${port}/invoices`, { method, headers: { connection: 'close' } }).then(
      (response) => response.text(),
      () => 'no response',
    );
  return { program, request };
}

/** The guide calls `connect()` without options, so the kubeconfig must name the test's namespace. */
async function namespacedKubeconfig(): Promise<string> {
  const { cluster, namespace, file } = fixture();
  const text = cluster.kubeconfig(await applicationUser(cluster, namespace));
  const kubeconfig = JSON.parse(text) as { contexts: [{ context: { namespace?: string } }] };
  kubeconfig.contexts[0].context.namespace = namespace;
  return file(JSON.stringify(kubeconfig));
}

/** Starts a leader whose request holds the lock, and a follower. */
async function startReplicas() {
  const kubeconfig = await namespacedKubeconfig();
  const leader = await startReplica(kubeconfig);
  await leader.program.printed(/leading/);
  const follower = await startReplica(kubeconfig);
  const response = leader.request('POST');
  await leader.program.printed(/sending.*\n/);
  return { leader, follower, response };
}

test('a route and instrumentation.ts share one client', async () => {
  const { leader } = await startReplicas();
  expect(leader.program.output).toContain('same client: true');
});

test('after SIGTERM, a request in flight finishes under its lock, and then the leadership passes on', async () => {
  const { leader, follower, response } = await startReplicas();
  leader.program.child.kill('SIGTERM');
  await expect.poll(() => leader.request('OPTIONS')).toBe('no response');
  const queued = follower.request('POST');
  await expect.poll(() => fixture().waiters('invoices')).toBe(1);
  expect(follower.program.output).not.toMatch(/leading|sending/);

  const { errors } = await leader.program.goOn();
  expect(await response).toBe('sent\n');
  expect(errors).toMatch(/the command died without closing its client.*gave up 1 leadership/);
  await follower.program.printed(/leading/);
  await follower.program.printed(/sending/);
  follower.program.write('\n');
  expect(await queued).toBe('sent\n');
});

test('the supervisor releases the lock and the leadership of a killed server', async () => {
  const { leader, follower } = await startReplicas();
  process.kill(childOf(leader.program.pid), 'SIGKILL');
  const { errors } = await leader.program.finished;
  expect(errors).toMatch(/cleaned up 1 lock.*gave up 1 leadership/);
  await follower.program.printed(/leading/);
  follower.program.write('\n');
  expect(await follower.request('POST')).toBe('sent\n');
});

test('the server exits if it cannot connect', async () => {
  const { program } = await startReplica(directory('missing'));
  const { code, errors } = await program.finished;
  expect(code).toBe(1);
  expect(errors).toContain('CONFIGURATION');
});
