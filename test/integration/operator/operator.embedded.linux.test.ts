// @module-tag long
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { sum } from '../../../harness/util/statistics.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import {
  LOCKS,
  NAMESPACE,
  PODS,
  SESSIONS,
  populate,
  putPod,
  terminated,
} from '../../../harness/cluster/population.ts';

/**
 * The memory limit for the operator in this test. The test runs the TypeScript sources, for which Node needs up to 40
 * MiB more. `npm run bench -- operator` checks that the compiled operator stays below 150 MiB.
 */
const MAX_MEBIBYTES = 170;
/**
 * The same heap limits as in the operator's Deployment in the Helm chart. In that Deployment, Node derives the
 * old-space size from the Pod's memory limit.
 */
const NODE_OPTIONS = '--max-semi-space-size=4 --max-old-space-size=256';

const directory = useDirectory();
let server: ApiServer;
let served: string[];

beforeEach(async () => {
  served = [];
  server = await ApiServer.start({
    onServed: ({ method, url }) => served.push(`${method} ${url}`),
  });
  return () => server.stop();
});

describe('leasehold operator', () => {
  test(`tracks ${SESSIONS} sessions, ${LOCKS} locks and ${PODS} Pods within ${MAX_MEBIBYTES} MiB, and sends no unnecessary requests`, async () => {
    populate(server.handler.store);
    const kubeconfig = directory('kubeconfig');
    await writeFile(kubeconfig, server.kubeconfig(), { mode: 0o600 });
    const operator = Program.start(['operator', '--port', '0'], {
      KUBECONFIG: kubeconfig,
      NODE_OPTIONS,
    });
    onTestFinished(() => void operator.child.kill());
    const [, port = ''] = await operator.printed(/"event":"started","port":(\d+)/);
    const metrics = async (): Promise<string> =>
      (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    await eventually('the first sweep', async () => {
      return (await metrics()).includes(`leasehold_sessions{state="live"} ${SESSIONS}`);
    });
    await eventually('the look at the Leases of others', () => {
      return served.some((request) => request.includes('%21leasehold.dev'));
    });
    const text = await metrics();
    const labels = `namespace="${NAMESPACE}",lock_namespace="${NAMESPACE}"`;
    expect(text).toContain(`leasehold_locks{${labels}} ${LOCKS}`);
    expect(text).toContain(`leasehold_pods ${PODS}`);

    const before = served.length;
    const { store } = server.handler;
    putPod(store, 7, terminated(7));
    const left = LOCKS - (LOCKS / SESSIONS) * (SESSIONS / PODS);
    const locks = (): number =>
      store.list('leases').filter(({ metadata }) => metadata.name?.startsWith('lock-')).length;
    await eventually('the locks of that Pod to go', () => locks() === left);
    await eventually('the Events', () => store.list('events').length === 10);
    // The expected requests are 1 list, 1 write for each of 5 sessions, 2 requests for each of 10 locks, 10 Events,
    // and 2 reads for third-party elections. Requests for the operator's own election are not counted.
    const isOwn = (request: string): boolean => request.includes('leases/leasehold-operator');
    // The server records a watch only when it ends. On a slow machine, a watch from the start reaches its timeout here.
    const isWatch = (request: string): boolean => /[?&]watch=/.test(request);
    const needed = (): string[] =>
      served.slice(before).filter((request) => !isOwn(request) && !isWatch(request));
    const count = 1 + 5 + 2 * 10 + 10 + 2;
    await eventually('the requests', () => needed().length >= count);
    expect(needed(), needed().join('\n')).toHaveLength(count);
    await eventually('a count of all requests, those of its election included', async () => {
      const counts = [
        ...(await metrics()).matchAll(
          /^leasehold_api_requests_total\{verb="(?!watch")\w+",code="(\w+)"\} (\d+)$/gm,
        ),
      ];
      const total = (rows: typeof counts): number => sum(rows.map(([, , some]) => Number(some)));
      const answered = total(counts.filter(([, code]) => code !== 'none'));
      // The server may count fewer requests than the operator. A request that got no response may never have reached
      // the server.
      const { length } = served.filter((request) => !isWatch(request));
      return answered <= length && length <= total(counts);
    });

    const status = readFileSync(`/proc/${operator.pid}/status`, 'latin1');
    const mebibytes = Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1_024;
    process.stdout.write(`resident, from the sources: ${mebibytes.toFixed(0)} MiB\n`);
    expect(mebibytes).toBeLessThan(MAX_MEBIBYTES);
    expect(await operator.end()).toMatchObject({ code: 0, errors: '' });
  });
});
