import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { MIN_VERSIONS, runtimeWarning } from '../../../src/client/runtime.ts';

test.each([
  { node: '26.0.0' },
  { bun: MIN_VERSIONS.bun },
  { deno: MIN_VERSIONS.deno },
  { deno: '2.10.0+1a2b3c4' },
])('does not warn on %o', (versions) => {
  expect(runtimeWarning(versions)).toBeUndefined();
});

test.each([
  [{ bun: '1.3.14' }, `Bun ${MIN_VERSIONS.bun}`],
  [{ deno: '1.46.3' }, `Deno ${MIN_VERSIONS.deno}`],
])('the warning on %o and the manual both ask for %s', (versions, needed) => {
  expect(runtimeWarning(versions)).toContain(needed);
  expect(readFileSync('docs/reference/client.md', 'utf8')).toContain(needed);
});
