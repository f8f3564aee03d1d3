import { cpSync, globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf } from '../../../scripts/code-blocks.ts';
import { ROOT } from '../../../harness/util/root.ts';

const TSC = join(ROOT, 'node_modules/.bin/tsc');

/** @throws Error if the command fails */
type Run = (cwd: string, command: string, ...args: readonly string[]) => void;

/**
 * Compiles the programs of the manual, and `programs/types.ts`, with the options that `tsc --init` writes. Those are
 * stricter than `strict`, and change with TypeScript.
 *
 * @param installed - the folder of the installed package
 */
export function compileInNewProject(directory: string, installed: string, run: Run): void {
  const project = join(directory, 'project');
  mkdirSync(project);
  // The programs find their other imports, such as Express, in the parent folder.
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  cpSync(installed, join(project, 'node_modules/leasehold'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  run(project, TSC, '--init');

  // The blocks in the API reference are signatures.
  const exclude = ['docs/reference/library*.md'];
  const programs = globSync(['README.md', 'docs/**/*.md'], { cwd: ROOT, exclude }).flatMap((page) =>
    [...blocksOf(readFileSync(join(ROOT, page), 'utf8'))].map((text, index) => ({
      name: `${page.replace(/\W+/g, '-')}-${index}.ts`,
      text,
    })),
  );
  if (programs.length === 0) throw new Error('the manual has no programs');
  for (const { name, text } of programs) writeFileSync(join(project, name), text);
  const globals = readFileSync(join(ROOT, 'scripts/examples.d.ts'), 'utf8');
  writeFileSync(join(project, 'globals.d.ts'), globals.replace('../src/index.ts', 'leasehold'));
  cpSync(join(import.meta.dirname, 'programs/types.ts'), join(project, 'types.ts'));

  // The new tsconfig.json tells users of Node to add these types, and NestJS requires the decorators.
  run(project, TSC, '--types', 'node', '--experimentalDecorators');
}
