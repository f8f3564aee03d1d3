/**
 * Type-checks every example that users may copy: the `ts` blocks in README.md, docs/, the controller's README and the TSDoc
 * of src/. A block can use `leasehold` and the other globals of scripts/examples.d.ts without importing them.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf } from './code-blocks.ts';

const directory = join('node_modules', '.cache', 'leasehold-examples');
rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });

let count = 0;
/** The blocks in the reference pages are signatures, not examples. */
const exclude = ['docs/reference/library*.md'];
const sources = [
  'README.md',
  'docs/**/*.md',
  'examples/{controller,leader-queue}/README.md',
  'src/**/*.ts',
];
for (const file of globSync(sources, { exclude })) {
  for (const block of blocksOf(readFileSync(file, 'utf8'))) {
    count += 1;
    const name = `${file.replace(/\W+/g, '-')}-${count}.ts`;
    // The export turns each block into a module, so that top-level await works and names do not clash.
    writeFileSync(join(directory, name), `// ${file}\n${block}\nexport {};\n`);
  }
}
if (count === 0) throw new Error('no examples found');

const project = join(directory, 'tsconfig.json');
writeFileSync(
  project,
  JSON.stringify({
    extends: '../../../tsconfig.json',
    compilerOptions: {
      paths: {
        leasehold: ['../../../src/index.ts'],
        'leasehold/redlock': ['../../../src/adapters/redlock/index.ts'],
        'leasehold/nestjs': ['../../../src/adapters/nestjs/index.ts'],
        'leasehold/testing': ['../../../src/testing/index.ts'],
      },
      types: ['node'],
      // NestJS examples use parameter properties.
      erasableSyntaxOnly: false,
      rootDir: '../../..',
      // The controller's README imports the other files of its example.
      rootDirs: ['.', '../../../examples/controller'],
    },
    include: ['*.ts', '../../../scripts/examples.d.ts'],
  }),
);
const { status } = spawnSync('tsc', ['-p', project], { stdio: 'inherit' });
console.log(`${count} examples type-checked`);
process.exitCode = status ?? 1;
