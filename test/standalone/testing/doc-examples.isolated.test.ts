/** Registers the tests that the testing guide prints. */
import { stripTypeScriptTypes } from 'node:module';
import { compileFunction } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { TestCluster } from '../../../src/testing/index.ts';

const IMPORTS = { expect, test, TestCluster };

describe.each(['first.crash()', 'worker.sleep'])('the example of the guide with %s', (text) => {
  const block = codeBlockWith('docs/guides/testing.md', text);
  const code = stripTypeScriptTypes(block).replaceAll(/^import .*$/gm, '');
  Reflect.apply(compileFunction(code, Object.keys(IMPORTS)), undefined, Object.values(IMPORTS));
});
