import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { ROOT } from '../../../harness/util/root.ts';

const directory = useDirectory();

const IMPORTS = 'eslint(no-restricted-imports)';

/** Files, and the rule that must reject each of them. */
const FILES: [path: string, source: string, rule?: string][] = [
  ['src/util/higher-layer.ts', "import '../kube/cluster.ts';", IMPORTS],
  ['src/kube/lower-layer.ts', "import '../util/clock.ts';"],
  ['src/primitives/hold/higher-sublayer.ts', "import '../lock/cohort.ts';", IMPORTS],
  ['src/sidecar/other-program.ts', "import '../operator/manager.ts';", IMPORTS],
  ['src/operator/admin.ts', "import '../admin/locks.ts';", IMPORTS],
  ['src/cli/harness.ts', "import '../../harness/util/commit.ts';", IMPORTS],
  ['harness/test.ts', "import '../test/run.ts';", IMPORTS],
  ['src/kube/global.ts', 'structuredClone({});', 'eslint(no-restricted-globals)'],
  ['src/kube/error.ts', 'export const is = {} instanceof Error;', 'local(no-instanceof-error)'],
  ['src/cli/error.ts', 'export const is = {} instanceof Error;'],
  ['test/skip.ts', 'export const options = { skip: true };', 'local(no-skip)'],
  [
    'test/seed.ts',
    "import { assert } from 'fast-check'; export const a = assert;",
    'local(no-random-seed)',
  ],
  ['src/cli/promise.ts', 'Promise.resolve();', 'typescript(no-floating-promises)'],
];

test("the linter rejects violations of the import layers, of the project's rules, and of a rule that needs types", () => {
  for (const file of [
    'oxlint.config.ts',
    'scripts/lint-rules.ts',
    'tsconfig.json',
    'package.json',
  ]) {
    cpSync(join(ROOT, file), directory(file));
  }
  symlinkSync(join(ROOT, 'node_modules'), directory('node_modules'));
  for (const [path, source] of FILES) {
    mkdirSync(dirname(directory(path)), { recursive: true });
    writeFileSync(directory(path), source);
  }
  const args = ['--format', 'json', ...FILES.map(([path]) => path)];
  const { stdout } = spawnSync(join(ROOT, 'node_modules/.bin/oxlint'), args, {
    cwd: directory('.'),
    encoding: 'utf8',
  });
  const { diagnostics } = JSON.parse(stdout) as {
    diagnostics: { filename: string; code: string }[];
  };
  expect(diagnostics.map(({ filename, code }) => `${filename}: ${code}`).sort()).toEqual(
    FILES.flatMap(([path, , rule]) => (rule ? [`${path}: ${rule}`] : [])).sort(),
  );
});
