import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { unlisted } from '../breaks.ts';
import { PACKAGES, VERSIONS } from './builds.ts';
import {
  emptyDirectory,
  exportsOf,
  compileErrorsOf,
  copyComparableDeclarations,
} from './declarations.ts';

const { released, current } = PACKAGES;

/** Union types that may gain members in a new version, but must keep their existing members. */
const EXTENSIBLE_UNIONS = ['LeaseholdEvent', 'LeaseholdErrorCode'] as const;
/** Exports that the reference does not show. */
const UNDOCUMENTED = ['ApiHandlerOptions'];

it('the type declarations are compatible with the released declarations, and keep all exports', () => {
  const directory = emptyDirectory('declarations');
  for (const version of VERSIONS) copyComparableDeclarations(version, directory);
  const old = join(directory, 'released');
  const declaring = EXTENSIBLE_UNIONS.map((name) => {
    const files = globSync('**/*.d.ts', { cwd: old }).map((file) => join(old, file));
    const path = files.find((one) => readFileSync(one, 'utf8').includes(`export type ${name} =`));
    if (path === undefined) throw new Error(`nothing declares ${name}`);
    const lines = [
      `import type { ${name} } from '${directory}/current/index.ts';`,
      `export type { ${name} } from '${directory}/current/index.ts';`,
      readFileSync(path, 'utf8').replace(`type ${name} =`, `type Old${name} =`),
    ];
    writeFileSync(path, lines.join('\n'));
    return `import type { Old${name} } from '${path.replace('.d.ts', '.ts')}';`;
  });
  const write = (name: string, ...lines: readonly string[]): string => {
    const file = join(directory, name);
    writeFileSync(file, lines.join('\n'));
    return file;
  };
  // Make the released `redlock` and `nestjs` types refer to the current client type, because applications pass the
  // current client to these modules. The compatibility of the client type is checked below.
  for (const name of ['redlock', 'nestjs']) {
    const path = join(old, name, 'index.d.ts');
    const text = readFileSync(path, 'utf8').replace(/"\.\.\/\w+\.js"/g, '"../../current/index.ts"');
    writeFileSync(path, text);
  }
  const modules = globSync('{index,{testing,redlock,nestjs}/index}.d.ts', { cwd: old });
  expect(modules).toHaveLength(4);
  const exported = exportsOf(modules.map((file) => join(old, file)));
  const files = modules.flatMap((file, index) => {
    const module = file.replace('.d.ts', '.ts');
    const name = module.replace('/', '-');
    const names = (exported[index] ?? []).filter((one) => !UNDOCUMENTED.includes(one)).join(', ');
    return [
      write(
        `functions-of-${name}`,
        `import type * as Released from './released/${module}';`,
        `import type * as Current from './current/${module}';`,
        'declare const current: typeof Current;',
        'export const released: typeof Released = current;',
      ),
      write(`names-of-${name}`, `export type { ${names} } from './current/${module}';`),
    ];
  });
  const declared = globSync('*.d.ts', { cwd: old }).map((file) =>
    readFileSync(join(old, file), 'utf8'),
  );
  const union = /type OldLeaseholdEvent =.*?^\};/ms.exec(declared.join('\n'))?.[0] ?? '';
  const eventTypes = [...union.matchAll(/\btype: ['"]([\w-]+)['"]/g)].map(([, type = '']) => type);
  expect(eventTypes.length).toBeGreaterThan(50);
  const growing = write(
    'events-and-error-codes.ts',
    ...declaring,
    "import type { LeaseholdErrorCode, LeaseholdEvent } from './current/index.ts';",
    "type Type = OldLeaseholdEvent['type'];",
    'declare const event: Extract<LeaseholdEvent, { type: Type }>;',
    'export const known: OldLeaseholdEvent = event;',
    // One line for each event, so that a listed one hides no other.
    ...eventTypes.map((type) => `'${type}' satisfies LeaseholdEvent['type'];`),
    'declare const code: OldLeaseholdErrorCode;',
    'export const thrown: LeaseholdErrorCode = code;',
  );
  expect(unlisted('types', compileErrorsOf([...files, growing]))).toEqual([]);
});

it("the released version's code samples and examples compile against the current version", () => {
  const directory = emptyDirectory('programs');
  cpSync(join(released, 'examples'), join(directory, 'examples'), { recursive: true });
  const surroundings = readFileSync(join(released, 'scripts/examples.d.ts'), 'utf8');
  const given = join(directory, 'given.d.ts');
  writeFileSync(given, surroundings.replace('../src/index.ts', 'leasehold'));
  // Skip the reference pages: their code blocks are signatures, which do not compile on their own.
  const exclude = ['docs/reference/library*.md'];
  const pages = globSync(['README.md', 'docs/**/*.md'], { cwd: released, exclude });
  const files = pages.flatMap((page) => {
    const text = readFileSync(join(released, page), 'utf8');
    return [...text.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, block = ''], at) => {
      // A guide may import the files of the example with the same name.
      const folder = block.includes("from './") ? join('examples', basename(page, '.md')) : '';
      const file = join(directory, folder, `${page.replace(/\W+/g, '-')}-${at}.ts`);
      // The `export` turns the file into a module. Its names then do not clash with the names in other code blocks.
      writeFileSync(file, `${block}\nexport {};\n`);
      return file;
    });
  });
  expect(files.length).toBeGreaterThan(10);
  files.push(...globSync(join(directory, 'examples/*/main.ts')));
  const paths = {
    leasehold: [join(current, 'dist/index.d.ts')],
    'leasehold/redlock': [join(current, 'dist/redlock/index.d.mts')],
    'leasehold/*': [join(current, 'dist/*/index.d.ts')],
  };
  // NestJS programs use decorators.
  const options = { paths, experimentalDecorators: true };
  expect(unlisted('types', compileErrorsOf([given, ...files], options))).toEqual([]);
});
