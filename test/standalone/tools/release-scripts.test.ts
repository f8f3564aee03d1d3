import { spawnSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { RELEASE } from '../../../harness/util/releases.ts';
import { Program } from '../../../harness/process/program.ts';
import { registryProblem } from '../../../scripts/release/registry.ts';
import { VERSION } from '../../../src/client/version.ts';
import { useDirectory } from '../../support/directory.ts';

const directory = useDirectory();

it(
  'the version check fails after a change of package.json alone, and its remedy leaves no old version',
  { tags: 'long' },
  () => {
    const files = globSync(
      [
        '{README.md,CHANGELOG.md,SECURITY.md,package.json,package-lock.json,src/client/version.ts}',
        '{charts,clients,deploy,docs,examples}/**/*.{md,yaml,xml,toml}',
      ],
      { exclude: ['**/{node_modules,target,.venv}/**'] },
    );
    for (const file of files) cpSync(file, join(directory(), file));
    const read = (file: string) => readFileSync(join(directory(), file), 'utf8');
    const run = (...args: string[]) =>
      spawnSync(process.execPath, [resolve('scripts/version.ts'), ...args], {
        cwd: directory(),
        encoding: 'utf8',
      });
    writeFileSync(
      join(directory(), 'package.json'),
      read('package.json').replace(VERSION, '7.8.9'),
    );

    const { status, stderr } = run('--check');
    expect(status).toBe(1);
    expect(stderr).toContain('Chart.yaml has another version than 7.8.9: run "npm run version"');

    expect(run().status).toBe(0);
    expect(run('--check').stderr.trim().split('\n')).toEqual([
      'the first heading of CHANGELOG.md must be "## 7.8.9"',
      'SECURITY.md must say that 7.8.x is supported',
    ]);
    // The version of a dependency may contain ours.
    const others = files.filter(
      (file) => !['CHANGELOG.md', 'package.json', 'package-lock.json'].includes(file),
    );
    expect(others.filter((file) => read(file).includes(VERSION))).toEqual([]);

    writeFileSync(join(directory(), 'CHANGELOG.md'), '## Unreleased\n\n## 7.8.9\n');
    expect(run('--check').stderr).toContain('the first heading');
    writeFileSync(join(directory(), 'package.json'), JSON.stringify({ version: RELEASE.version }));
    expect(run('--check').stderr).toContain(`${RELEASE.version} is released`);
  },
);

it.each([
  ['registry-1.docker.io:443/team/locks', 'Docker Hub', 'ghcr.io/team/locks'],
  ['ghcr.io', 'ghcr.io/OWNER', 'ghcr.io/team'],
  ['ghcr.io/Team', 'lower case', 'ghcr.io/team'],
  ['us-docker.pkg.dev/shop', 'PROJECT/REPOSITORY', 'us-docker.pkg.dev/shop/images'],
  ['example.com/team-', 'optional path', 'example.com/team--a__b.c'],
  ['example.com/', 'optional path', 'example.com'],
  ['localhost:70000', 'must be a host', 'localhost:7000'],
  [`example.com/${'a'.repeat(227)}`, 'too long', `example.com/${'a'.repeat(226)}`],
])('a release to %s is rejected with "%s"', (wrong, message, fixed) => {
  expect(registryProblem(wrong)).toContain(message);
  expect(registryProblem(fixed)).toBeUndefined();
});

it.each([
  [['--registry', 'https://registry.example.com'], 'such as registry.example.com/team'],
  [['--registry', 'team'], 'such as registry.example.com/team'],
  [['--registry', 'registry.example.com:5000/team'], 'add --no-clients'],
  [['--registry', 'docker.io/team'], 'Docker Hub has no nested repositories'],
  [['--registry', 'ghcr.io/team'], 'skopeo is not in the PATH'],
  [['--no-clients'], 'helm is not in the PATH'],
])(
  'npm run release %j names the fix before it builds anything',
  { tags: 'long' },
  async (args, message) => {
    const release = Program.spawn(process.execPath, ['scripts/release.ts', ...args], { PATH: '' });
    const { code, errors } = await release.finished;
    expect(code).toBe(1);
    expect(errors).toContain(message);
  },
);
