// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { LONG_TERM, LONG_TTL } from '../../../../harness/util/durations.ts';
import { asLease } from '../../../../src/kube/lease/lease-shape.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { ApiServer, connectToServer } from '../../../../src/testing/index.ts';
import { useDirectory } from '../../../support/directory.ts';

const directory = useDirectory();
const TAKEN = 'taken';

interface ClosingReport {
  readonly before: readonly string[];
  readonly during: readonly string[];
  readonly after: readonly string[];
  readonly signals: number;
  readonly outcomes: readonly string[];
  readonly valid: boolean;
  /** The sessions with a write whose outcome is unknown. */
  readonly inDoubt: readonly string[];
}

it('close() leaves no timer, socket, listener or held Lease, and the process exits by itself', async () => {
  await using server = await ApiServer.start();
  const kubeconfig = directory('kubeconfig');
  await writeFile(kubeconfig, server.kubeconfig(), { mode: 0o600 });
  await using other = await connectToServer(server, { identity: 'other', ttl: LONG_TTL });
  await other.lock(TAKEN).acquire();
  await other.election(`${TAKEN}-led`, LONG_TERM).acquire();
  const row = Array.from({ length: 20 }, (_, index) => `${TAKEN}-${index}`);
  await Promise.all(row.map((name) => other.lock(name).acquire()));
  const before = leases(server).map(({ metadata }) => metadata.name);

  const child = spawn(
    process.execPath,
    [fileURLToPath(import.meta.resolve('../../../cluster/soak/closing.ts'))],
    {
      env: { ...process.env, KUBECONFIG: kubeconfig, TAKEN },
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  const exited = once(child, 'exit');
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
  expect(errors).toBe('');
  expect(await exited).toEqual([0, null]);

  const { during, after, signals, outcomes, valid, inDoubt, ...first } = JSON.parse(
    output,
  ) as ClosingReport;
  expect(during.filter((name) => name === 'Timeout').length).toBeGreaterThan(20);
  expect(during.length).toBeGreaterThan(40);
  expect(after).toEqual(first.before);
  expect(signals).toBe(0);
  expect(valid).toBe(false);
  expect([...new Set(outcomes.slice(0, 22))]).toEqual(['CLOSED']);
  // The last two calls campaign in an election and observe an election. These two calls resolve instead of failing with
  // `CLOSED`.
  expect(outcomes.slice(22)).toEqual(['fulfilled', 'fulfilled']);
  // An election keeps its Lease. If the server stalls, the client hedges its writes, and one of them may arrive after
  // `close()`. The client then revokes its session instead of deleting it.
  const left = leases(server).filter(({ metadata }) => !before.includes(metadata.name));
  expect(left.map(({ metadata }) => metadata.name)).toEqual([...inDoubt, 'leader']);
  expect(left.filter(({ spec }) => spec?.holderIdentity)).toEqual([]);
});

function leases(server: ApiServer): Lease[] {
  return server.handler.store.list('leases').map((lease) => asLease(lease));
}
