import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import {
  createServer,
  type IncomingHttpHeaders,
  type RequestListener,
  type Server,
} from 'node:http';
import { join } from 'node:path';
import { load } from 'js-yaml';
import { beforeEach, expect, it } from 'vitest';
import { isLocal } from '../../../src/cli-runtime/invocation.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { filesForTest, listen, type TestFiles } from '../support/local-server.ts';
import { ROOT } from '../../../harness/util/root.ts';

/** Election names for the fake API server. There are so many that the CLI's output exceeds the buffer of a pipe. */
const ELECTIONS = Array.from(
  { length: 1_500 },
  (_, index) => `one-of-the-many-elections-of-a-large-cluster-${index}`,
);
const PAGE = 500;
const AT = '2026-01-02T03:04:05.000000Z';

/**
 * A fake API server that returns `ELECTIONS` as a list of two pages. Requests for the namespace `silent` get no
 * response. Responses for the namespace `guarded` have a Warning header.
 */
const serve: RequestListener = (request, response) => {
  const { url = '', headers } = request;
  requests.push({ url, headers });
  if (url.includes('/silent/')) return;
  if (url.includes('/guarded/')) response.setHeader('warning', '299 - "would be refused"');
  response.setHeader('date', new Date(AT).toUTCString());
  response.setHeader('content-type', 'application/json');
  if (url.includes('watch=')) response.write('\n');
  else if (url.includes('/leases/'))
    response.writeHead(404).end('{ "kind": "Status", "code": 404 }');
  else if (url.includes('continue=')) response.end(page(items.slice(PAGE)));
  else response.end(page(items.slice(0, PAGE), 'the rest'));
};
const page = (some: readonly object[], next?: string): string =>
  JSON.stringify({ metadata: { resourceVersion: '7', continue: next }, items: some });
const items = ELECTIONS.map((name) => ({
  metadata: { name, uid: name, namespace: 'billing', resourceVersion: '7', creationTimestamp: AT },
  spec: { holderIdentity: 'no', acquireTime: AT, renewTime: AT, leaseDurationSeconds: 15 },
}));
const requests: { url: string; headers: IncomingHttpHeaders }[] = [];
let server: Server;
let files: TestFiles;

beforeEach(async () => {
  requests.length = 0;
  server = createServer(serve);
  files = filesForTest();
  const url = `http://127.0.0.1:${await listen(server)}`;
  const config = {
    clusters: [
      { name: 'wrong', cluster: { server: 'http://127.0.0.1:1' } },
      { name: 'right', cluster: { server: url } },
    ],
    users: [{ name: 'deputy', user: { as: 'joe' } }],
    contexts: [{ name: 'here', context: { cluster: 'right', namespace: 'billing' } }],
    'current-context': 'here',
  };
  files.write('config', JSON.stringify(config));
});

/**
 * Starts a program from the `bin` field of `package.json`. The file is run directly, without a symlink. The wrapper
 * scripts of pnpm and Windows start programs in the same way.
 */
function start(program: string, ...words: readonly string[]): Program {
  const { bin } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    bin: Record<string, string>;
  };
  const file = bin[program]?.replace(/^dist(.*)\.js$/, 'src$1.ts') ?? '';
  const environment = { KUBECONFIG: files.path('config') };
  return Program.spawn(process.execPath, [join(ROOT, file), ...words], environment);
}

function run(...words: readonly string[]): Promise<Finished> {
  return start('leasehold', ...words).finished;
}

it('kubectl completion never runs the command that it completes', async () => {
  const words = ['exec', 'deploy', '--', 'touch', files.path('created')];
  const { output } = await start('kubectl_complete-leasehold', ...words).finished;
  expect(output).toBe(':0\n');
  expect(requests).toEqual([]);
  const { output: names } = await start('kubectl_complete-leasehold', 'des').finished;
  expect(names).toMatch(/^describe\t.*\n:4\n$/);
});

it(
  'the kubectl plugin calls itself "kubectl leasehold" in help and hints',
  { tags: 'long' },
  async () => {
    const { output } = await start('kubectl-leasehold', 'ls', '--help').finished;
    expect(output).toMatch(/^Usage: kubectl leasehold ls /);
    const { errors } = await start('kubectl-leasehold', 'describe', 'none', '--server', 's')
      .finished;
    expect(errors).toMatch(/: kubectl leasehold ls --kind server -n billing .* --context here\n/);
  },
);

it.each(['leasehold', 'kubectl-leasehold'])(
  '%s --help groups the commands by task, one line each, within 80 columns',
  async (program) => {
    const { output } = await start(program, '--help').finished;
    const groups = [...output.matchAll(/^(.*)Commands:\n((?: .*\n)+)/gm)].map(
      ([, task = '', lines = '']) => [
        task.trim(),
        lines
          .trimEnd()
          .split('\n')
          .map((line) => /^ {2}([a-z]+) {2,}\S/.exec(line)?.[1]),
      ],
    );
    expect(groups).toEqual([
      ['Basic', ['exec', 'elect', 'run', 'reserve', 'unreserve']],
      ['Inspection and Troubleshooting', ['ls', 'describe', 'watch', 'doctor', 'dashboard']],
      [
        'Repair and Maintenance',
        ['release', 'revoke', 'resign', 'resize', 'pause', 'resume', 'trigger'],
      ],
      ['Cluster Component', ['operator', 'server', 'sidecar', 'probe']],
      ['Setup and Development', ['dev', 'fence', 'completion']],
    ]);
    expect(output.split('\n').filter((line) => line.length > 80)).toEqual([]);
  },
);

it('completion offers all names of a paginated list', { tags: 'long' }, async () => {
  const { output } = await run('__complete', 'elect', '');
  const names = output.split('\n').map((line) => line.split('\t')[0]);
  expect(names.sort()).toEqual(['', ':4', ...ELECTIONS].sort());
});

it.each([
  [
    ['ls', '--output='],
    ['wide', 'json', 'yaml', ':4'],
  ],
  [
    ['-n', 'billing', 'ls', '--kind=se'],
    ['session', 'server', ':4'],
  ],
  [['ls', '--deadlocks='], [':4']],
  [['ls', '--kubeconfig=/et'], [':0']],
  [['--kubeconfig', ''], [':0']],
  [['doc'], ['doctor\tcheck configuration, permissions, latency and locks', ':4']],
  [
    ['completion', 'f'],
    ['fish', ':4'],
  ],
  [['unknown', ''], [':4']],
])(
  'shell completion offers the right suggestions for the arguments %j',
  { tags: 'long' },
  async (words, expected) => {
    const { output } = await run('__complete', ...words);
    expect(output.trimEnd().split('\n')).toEqual(expected);
  },
);

it('sends the impersonation headers with every request, including watches', async () => {
  const flags = ['--as', 'jane', '--as-group', 'a', '--as-group=b', '--as-uid', '7'];
  const program = start('leasehold', '-nother', '--user=deputy', ...flags, 'watch');
  while (!requests.some(({ url }) => /leases\?.*watch=/.test(url))) await once(server, 'request');
  program.child.kill('SIGTERM');
  expect((await program.finished).code).toBe(143);
  for (const { url, headers } of requests) {
    expect(url).toMatch(/\/namespaces\/other\/leases|\/pods\?/);
    expect(headers).toMatchObject({
      'impersonate-user': 'jane',
      'impersonate-group': 'a, b',
      'impersonate-uid': '7',
    });
  }
});

it('--user and --cluster select entries of the kubeconfig', { tags: 'long' }, async () => {
  expect((await run('ls', '--user', 'deputy')).code).toBe(0);
  expect(requests[0]?.headers).toMatchObject({ 'impersonate-user': 'joe' });
  expect((await run('ls', '--cluster', 'wrong')).code).toBe(69);
  const { code, errors } = await run('ls', '--cluster', 'missing');
  expect(code).toBe(78);
  expect(errors).toContain('has no cluster named missing; available clusters: wrong, right');
});

it('a request times out after --request-timeout', { tags: 'long' }, async () => {
  const silent = await run('ls', '-n', 'silent', '--request-timeout=100ms');
  expect(silent).toMatchObject({ code: 69, output: '' });
  expect((await run('ls', '--request-timeout', 'soon')).code).toBe(64);
  expect((await run('ls', '--request-timeout', '0')).code).toBe(0);
});

it.each([['ls'], ['ls', '--server', 'x'], ['revoke', 'x', '--yes']])(
  'prints each warning of the API server once, as kubectl does: %s',
  { tags: 'long' },
  async (...words) => {
    const { errors } = await run(...words, '-n', 'guarded');
    expect(errors.match(/^Warning: .*$/gm)).toEqual(['Warning: would be refused']);
  },
);

it('-o yaml prints the same data as -o json', async () => {
  for (const words of [['ls'], ['describe', ELECTIONS[0] ?? '']]) {
    const [json, yaml] = await Promise.all([
      run(...words, '-o', 'json'),
      run(...words, '-o', 'yaml'),
    ]);
    expect(yaml.output).toMatch(/^apiVersion: /);
    expect(load(yaml.output)).toEqual(JSON.parse(json.output));
  }
});

it('--no-headers omits the header row', { tags: 'long' }, async () => {
  const [first, ...others] = (await run('ls')).output.split('\n');
  expect(first).toMatch(/^ELECTION /);
  expect((await run('ls', '--no-headers')).output).toBe(others.join('\n'));
});

it('recognizes that leasehold is installed only in a project, and so needs npx', () => {
  const project = files.path('node_modules/.bin');
  mkdirSync(project, { recursive: true });
  const file = files.write('node_modules/.bin/leasehold', '');
  expect(isLocal(file, { PATH: '/bin' })).toBe(true);
  expect(isLocal(file, { PATH: `${project}:/bin`, npm_config_user_agent: 'npm' })).toBe(true);
  // This simulates the container image: npm did not start the program, but `node_modules/.bin` is on the PATH. So npx
  // is not needed.
  expect(isLocal(file, { PATH: `${project}:/bin` })).toBe(false);
  expect(isLocal('/usr/bin/leasehold', { PATH: '/usr/bin' })).toBe(false);
});
