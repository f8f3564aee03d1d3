import { writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Program, SOURCE, eventually } from '../../../harness/process/program.ts';
import { VERSION } from '../../../src/client/version.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';

const COMMIT = '0123abcd'.repeat(5);
const directory = useDirectory();

/** Starts the sources, because a build has a fixed commit. */
function start(words: readonly string[], commit: string, KUBECONFIG = ''): Program {
  const environment = { LEASEHOLD_BUILD_COMMIT: commit, KUBECONFIG };
  return Program.spawn(process.execPath, [SOURCE, ...words], environment);
}

async function kubeconfigOf(server: ApiServer): Promise<string> {
  await writeFile(directory('kubeconfig'), server.kubeconfig(), { mode: 0o600 });
  return directory('kubeconfig');
}

async function metricsAt(port = ''): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
}

test.each([
  ['a known', COMMIT, `leasehold: built from commit ${COMMIT}\n`],
  ['an unknown', '', ''],
])('with %s commit, --version prints only the version on stdout', async (_, commit, errors) => {
  const finished = await start(['--version'], commit).finished;
  expect(finished).toMatchObject({ code: 0, output: `${VERSION}\n`, errors });
});

test(
  'the operator reports its version and commit in a metric, and to doctor',
  { tags: 'long' },
  async () => {
    await using server = await ApiServer.start();
    const kubeconfig = await kubeconfigOf(server);
    const operator = start(['operator', '--port', '0'], COMMIT, kubeconfig);
    const [, port] = await operator.printed(/"port":(\d+)/);
    await eventually('a leader', async () =>
      (await metricsAt(port)).includes('leasehold_operator_leader 1'),
    );
    expect(await metricsAt(port)).toContain(
      `leasehold_build_info{version="${VERSION}",commit="${COMMIT}"} 1`,
    );
    // On an overloaded machine, the operator may be late with a renewal.
    const findings = async (): Promise<unknown> => {
      const { output } = await start(['doctor', '-o', 'json'], '', kubeconfig).finished;
      const all = (JSON.parse(output) as { findings: { check: string }[] }).findings;
      return all.filter(({ check }) => check === 'program' || check === 'operator');
    };
    await expect.poll(findings).toMatchObject([
      { check: 'program', data: { version: VERSION, commit: null } },
      { check: 'operator', data: { version: VERSION, commit: COMMIT } },
    ]);
    await operator.end();
  },
);

test('a lock server reports its version and commit in a metric', async () => {
  await using server = await ApiServer.start();
  const words = ['server', 'orders', '--port', '0', '--http-port', '0', '--advertise', '127.0.0.1'];
  const program = start(words, COMMIT, await kubeconfigOf(server));
  const [, port] = await program.printedToStderr(/metrics at port (\d+)/);
  expect(await metricsAt(port)).toContain(
    `leasehold_build_info{version="${VERSION}",commit="${COMMIT}",server="orders"} 1`,
  );
  await program.end();
});
