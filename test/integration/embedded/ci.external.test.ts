import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { installed, needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';

const ROOT = join(import.meta.dirname, '../../..');
const directory = useDirectory();

needs(installed('bash')).test('the last lines of a failed CI run name the failed tests', () => {
  const logs = directory('logs');
  mkdirSync(logs);
  writeFileSync(
    directory('sum.test.js'),
    "test('adds', () => expect(1).toBe(2)); test('subtracts', () => expect(0).toBe(0));",
  );
  const script = `source .ci/steps.sh
    step silent false
    step tests node_modules/.bin/vitest run --globals --root "$1"
    step last true
    summarize`;
  const { status, stdout } = spawnSync(
    'bash',
    ['-euo', 'pipefail', '-c', script, '', directory('')],
    {
      cwd: ROOT,
      env: { PATH: process.env.PATH, FORCE_COLOR: '1', logs },
      encoding: 'utf8',
    },
  );
  expect(status).toBe(1);
  expect(stdout.trimEnd().split('\n').slice(-4)).toEqual([
    expect.stringMatching(/^last +\d+:\d\d$/),
    ' FAIL  sum.test.js > adds',
    expect.stringContaining('expected 1 to be 2'),
    `FAILED: silent tests. The logs are in ${logs}`,
  ]);
});

/** Runs a copy of `.ci/run` whose programs only print their arguments. */
function runCi(...args: string[]) {
  cpSync(join(ROOT, '.ci'), directory('.ci'), { recursive: true });
  for (const program of ['install', 'npm', 'node']) {
    const script = `#!/bin/sh\necho "ran ${program} $* releases=\${LEASEHOLD_RELEASES:-all}"`;
    writeFileSync(directory(`.ci/${program}`), script, { mode: 0o755 });
  }
  const { status, stdout, stderr } = spawnSync('bash', [directory('.ci/run'), ...args], {
    env: { PATH: `${directory('.ci')}:${process.env.PATH ?? ''}`, HOME: 'home' },
    encoding: 'utf8',
  });
  return { status, stderr, commands: stdout.match(/(?<=^ran ).*/gm) ?? [] };
}

needs(installed('bash')).describe('.ci/run --full', () => {
  test('runs only the named steps and their installations', () => {
    expect(runCi('--full', 'soak', 'clients')).toMatchObject({
      status: 0,
      commands: [
        'node scripts/install-missing.js releases=all',
        'install home/.cache/leasehold/conda --full releases=newest',
        'npm run test:clients releases=newest',
        'npm run soak releases=all',
      ],
    });
  });

  test.each([
    ['hosts', '**/*'],
    ['replicas', '*'],
  ])('leaves the tests of %s to the full tier', (step, files) => {
    const command = `npm run test:cluster -- cluster/${step}/ releases=all`;
    expect(runCi('--full', step).commands).toContain(command);
    const { commands } = runCi();
    expect(commands).not.toContain(command);
    expect(commands.join('\n')).toContain(`--exclude **/cluster/${step}/${files}.test.ts`);
  });

  test('runs each file of the cluster suite that the first tier excludes', () => {
    const [first = '', ...later] = runCi('--full').commands.filter((command) =>
      /^npm run test:cluster -- (?!--build-only).*releases=(all|newest)$/.test(command),
    );
    const filters = later.flatMap((command) => command.split(' ').slice(4, -1));
    const patterns = first.match(/(?<=--exclude )\S+/g) ?? [];
    expect(patterns).not.toEqual([]);
    for (const pattern of patterns) {
      const files = globSync(`test/${pattern}`, { cwd: ROOT });
      expect(files, pattern).not.toEqual([]);
      expect(files.filter((file) => !filters.some((filter) => file.includes(filter)))).toEqual([]);
    }
  });

  test('runs all steps for the ledger', () => {
    const { commands } = runCi('--full');
    expect(commands).toContain('npm run soak releases=all');
    expect(runCi('--full', 'ledger').commands).toEqual(commands);
  });

  test('rejects an unknown step before it runs any, and lists the steps', () => {
    const { stderr, ...result } = runCi('--full', 'soak', 'mutant');
    expect(result).toEqual({ status: 64, commands: [] });
    expect(stderr).toMatch(/no step "mutant".*Steps: .*mutants/s);
  });
});

test('--exclude also applies to a project that has exclusions of its own', () => {
  const args = ['list', '--filesOnly', '--project=cluster', 'guard/reinstall', 'guard/released'];
  const files = execFileSync(
    'node_modules/.bin/vitest',
    [...args, '--exclude', '**/reinstall.test.ts'],
    {
      cwd: ROOT,
      encoding: 'utf8',
    },
  );
  expect(files.trim()).toBe('[cluster] test/cluster/guard/released.test.ts');
});
