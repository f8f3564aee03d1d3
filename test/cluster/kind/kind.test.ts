/**
 * Tests `npm run kind` and `npm run e2e -- --kind`. The real `kind` binary is used, so that it validates the config and
 * the flags. Docker, kubectl and Helm are fakes.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Finished, Program } from '../../../harness/process/program.ts';
import { cacheRoot, pinnedVersion } from '../../../harness/cluster/binaries.ts';
import { buildOnce } from '../../../harness/cluster/go-build.ts';

const KIND_SCRIPT = join(import.meta.dirname, '../../../harness/kind/cli.ts');
const E2E_SCRIPT = join(import.meta.dirname, '../../e2e/run.ts');
const USER_KUBECONFIG = 'current-context: production\n';

let kind: string;
let home: string;
let kubeconfig: string;

beforeAll(async () => {
  const version = await pinnedVersion(import.meta.dirname, 'sigs.k8s.io/kind');
  kind = await buildOnce({
    module: import.meta.dirname,
    package: 'sigs.k8s.io/kind',
    output: join(cacheRoot(), `kind-${version}`),
    announcement: 'building kind once, about half a minute',
  });
});

beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'leasehold-kind-test-'));
  kubeconfig = join(home, 'leasehold/kind/kubeconfig');
  await mkdir(join(home, 'bin'));
  await writeFile(join(home, 'config'), USER_KUBECONFIG);
  await symlink(kind, join(home, 'bin/kind'));
  await symlink(join(import.meta.dirname, 'fake-docker.sh'), join(home, 'bin/docker'));
  await fake(
    'helm',
    'echo "helm $KUBECONFIG [$HELM_KUBECONTEXT] $*" >>"$CALLS"; echo "  kubectl from the notes"',
  );
  await fakeKubectl('v1.30.0');
});

afterEach(() => rm(home, { recursive: true, force: true }));

async function fake(name: string, script: string): Promise<void> {
  await rm(join(home, 'bin', name), { force: true });
  await writeFile(join(home, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** The API server of this fake fails one readiness check if the file `node.starting` exists. */
function fakeKubectl(gitVersion: string): Promise<void> {
  return fake(
    'kubectl',
    `echo "kubectl $*" >>"$CALLS"
case "$*" in
*/readyz*) [ ! -e "$NODE.starting" ] || { /bin/rm "$NODE.starting"; exit 1; } ;;
*/version*) echo '${JSON.stringify({ gitVersion })}' ;;
*) echo kind-leasehold ;;
esac`,
  );
}

function run(script: string, ...args: readonly string[]): Promise<Finished> {
  return Program.spawn(process.execPath, [script, ...args], {
    PATH: join(home, 'bin'),
    HOME: home,
    XDG_CACHE_HOME: home,
    KUBECONFIG: join(home, 'config'),
    HELM_KUBECONTEXT: 'production',
    KIND_EXPERIMENTAL_PROVIDER: '',
    LEASEHOLD_LOCAL_BASES: '',
    CALLS: join(home, 'calls'),
    NODE: join(home, 'node'),
  }).finished;
}

async function succeed(script: string, ...args: readonly string[]): Promise<string> {
  const { code, output, errors } = await run(script, ...args);
  expect(code, errors).toBe(0);
  return output;
}

async function calls(prefix: string): Promise<string[]> {
  const lines = (await readFile(join(home, 'calls'), 'utf8')).split('\n');
  return lines.filter((line) => line.startsWith(prefix));
}

test('npm run kind creates a single-node cluster, reuses it, and deletes it', async () => {
  await succeed(KIND_SCRIPT);
  await rm(kubeconfig);
  await succeed(KIND_SCRIPT);
  expect(await calls('docker run')).toEqual([
    expect.stringMatching(/--name leasehold-control-plane .*--publish=127\.0\.0\.1:/),
  ]);
  expect(await calls('imported image archive')).toHaveLength(2);
  expect(await readFile(kubeconfig, 'utf8')).toContain('current-context: kind-leasehold');

  await succeed(KIND_SCRIPT, '--delete');
  expect(await calls('docker rm')).toEqual(['docker rm -f -v leasehold-control-plane']);
  expect(existsSync(kubeconfig)).toBe(false);
  expect(await readFile(join(home, 'config'), 'utf8')).toBe(USER_KUBECONFIG);
});

test('npm run kind starts a stopped cluster, and waits for its API server', async () => {
  for (const file of ['node', 'node.stopped', 'node.starting'])
    await writeFile(join(home, file), '');
  await succeed(KIND_SCRIPT);
  expect(await calls('docker start')).toEqual(['docker start node-id']);
  expect(await calls('kubectl get --raw /readyz')).toHaveLength(2);
  expect(await calls('docker run')).toEqual([]);
  expect(await calls('imported image archive')).toHaveLength(1);
});

test('npm run kind rejects a too old Kubernetes before it builds the image, in a new and in a reused cluster', async () => {
  await fakeKubectl('v1.29.14');
  for (const { code, errors } of [await run(KIND_SCRIPT), await run(KIND_SCRIPT)]) {
    expect(errors).toMatch(
      /runs Kubernetes v1\.29\.14, but 1\.30 or later is needed: .*--delete"\n$/,
    );
    expect(code).toBe(1);
  }
  expect(await calls('docker build')).toEqual([]);
  await fakeKubectl('v1.30.0');
  await succeed(KIND_SCRIPT);
  expect(await calls('docker build')).not.toEqual([]);
});

test("npm run kind never runs or suggests a command that uses the current context of the user's kubeconfig", async () => {
  const { output, errors } = await run(KIND_SCRIPT);
  expect(await calls('helm')).toEqual([expect.stringContaining(`helm ${kubeconfig} [] `)]);
  const executed = await calls('kubectl');
  expect(executed).not.toEqual([]);
  for (const line of executed) expect(line).toContain(`--kubeconfig ${kubeconfig}`);
  const printed = (errors + output).split('\n').filter((line) => /^\s*kubectl /.test(line));
  expect(printed).not.toEqual([]);
  for (const line of printed) expect(line).toContain('--context kind-leasehold');
});

test("npm run e2e -- --kind runs the suite on the kind cluster with the user's tools", async () => {
  await fake('vitest', 'echo "vitest $*" >>"$CALLS"; /bin/cat "$LEASEHOLD_E2E"');
  expect(JSON.parse(await succeed(E2E_SCRIPT, '--kind', 'crash'))).toMatchObject({
    kubeconfig,
    kubectl: join(home, 'bin/kubectl'),
    helm: join(home, 'bin/helm'),
  });
  expect(await calls('imported image archive')).toHaveLength(1);
  expect(await calls('vitest')).toEqual([
    'vitest run --project e2e crash --exclude **/*.long.test.ts --exclude **/{alive,controller.long,examples-image.long,rollout-writes.long}.test.ts --exclude **/{argo-cd,node-failures,release}/*',
  ]);
});

test.each(['docker', 'kind', 'kubectl', 'helm'])(
  'reports a missing %s in one line',
  async (name) => {
    await rm(join(home, 'bin', name));
    const { code, errors } = await run(KIND_SCRIPT);
    expect(errors).toMatch(new RegExp(`^${name} is not in the PATH: see https:\\S+\n$`));
    expect(code).toBe(1);
    expect(existsSync(join(home, 'node'))).toBe(false);
  },
);

test('reports an unreachable Docker daemon in one line', async () => {
  await fake('docker', 'echo "Cannot connect to the Docker daemon" >&2; exit 1');
  for (const { code, errors } of [await run(KIND_SCRIPT), await run(E2E_SCRIPT, '--kind')]) {
    expect(errors).toMatch(/^.*cannot reach the Docker daemon.*\n$/);
    expect(code).toBe(1);
  }
});
