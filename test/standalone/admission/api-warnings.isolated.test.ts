import { createServer } from 'node:http';
import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { connectTo } from '../../../src/client/connect.ts';
import type { ConnectOptions } from '../../../src/index.ts';
import { accessTo, listen, transportTo } from '../support/local-server.ts';
import { processWarnings } from '../support/diagnostics.ts';

const WARNING = 'leasehold-guard/principal: would be refused';

/** Makes a client receive the same warning twice. Returns the process warnings that were emitted. */
async function receiveWarningTwice(options: ConnectOptions): Promise<string[]> {
  const warnings = processWarnings();
  const server = createServer((_, answer) => {
    answer.writeHead(404, { warning: `299 - "${WARNING}"` }).end('{ "kind": "Status" }');
  });
  const port = await listen(server);
  const transport = transportTo(port);
  const open = { access: accessTo(port), transport, namespace: 'default', clock: systemClock() };
  const how = { ...options, checkPermissions: false };
  await using leasehold = await connectTo(() => Promise.resolve(open), how);
  await leasehold.lock('x').status();
  await leasehold.lock('x').status();
  return warnings;
}

it('logs a warning of the API server once', async () => {
  const [logged, ignored] = [vi.fn(), vi.fn()];
  const logger = { debug: ignored, info: ignored, warn: logged, error: ignored };
  expect(await receiveWarningTwice({ logger })).toEqual([]);
  expect(logged.mock.calls).toEqual([
    [{ type: 'api-warning', warning: WARNING }, `the API server warns: ${WARNING}`],
  ]);
});

it('emits a warning of the API server as a process warning if there is no logger', async () => {
  expect(await receiveWarningTwice({})).toEqual([`leasehold: the API server warns: ${WARNING}`]);
});
