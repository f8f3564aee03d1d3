import { stripTypeScriptTypes } from 'node:module';
import { compileFunction } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { isLeaseholdError } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

test.each([
  ['a free lock', 200, []],
  ['a held lock', 503, [/held by holder/]],
  ['an outage', 503, [/API server/]],
] as const)(
  'the first example of errors.md responds to %s with %i',
  async (state, status, logs) => {
    await using cluster = new TestCluster();
    const server = cluster.process('server');
    if (state === 'a held lock')
      await cluster.settled(cluster.process('holder').leasehold.lock('invoices').acquire());
    if (state === 'an outage') server.disconnect();
    const [sendInvoices, error] = [vi.fn(() => Promise.resolve()), vi.fn()];
    const globals = {
      leasehold: server.leasehold,
      isLeaseholdError,
      sendInvoices,
      console: { error },
    };
    const code = stripTypeScriptTypes(codeBlockWith('docs/reference/errors.md', 'handleRequest'));
    const body = `${code.replace(/^import .*$/m, '')}; return handleRequest()`;
    const program = compileFunction(body, Object.keys(globals));
    const response = Reflect.apply(program, undefined, Object.values(globals)) as Promise<Response>;

    expect((await cluster.settled(response)).status).toBe(status);
    expect(sendInvoices).toHaveBeenCalledTimes(status === 200 ? 1 : 0);
    expect(error.mock.calls).toEqual(logs.map((text) => [expect.stringMatching(text) as string]));
  },
);
