import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../../..');
const PROGRAM = join(ROOT, 'test/release/package/programs/on-redlock.ts');
const TYPES = join(ROOT, 'node_modules/@sesamecare-oss/redlock/build/index.d.ts');

// `npm run types` and `npm run package-check` compile the same program against the types of leasehold/redlock.
it('the type compatibility program also compiles against the original redlock types', () => {
  const program = ts.createProgram([PROGRAM], {
    target: ts.ScriptTarget.ES2024,
    module: ts.ModuleKind.NodeNext,
    strict: true,
    skipLibCheck: true,
    noEmit: true,
    types: ['node'],
    paths: { 'leasehold/redlock': [TYPES] },
  });
  const faults = ts
    .getPreEmitDiagnostics(program)
    .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'));
  expect(faults).toEqual([]);
});
