import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { say, type Stage } from '../stage/stage.ts';
import type { Worker } from '../stage/worker.ts';
import { Pods } from './pods.ts';

const NAMES = ['tickets-1', 'tickets-2', 'tickets-3'];
const SELECTOR = 'app=tickets,leasehold.dev/leader=tickets';
const RETRY_DELAY_MS = 20;

interface Pod {
  readonly name: string;
  readonly worker: Worker;
  readonly url: string;
}

export async function play(stage: Stage): Promise<void> {
  if (!stage.server) {
    throw new Error(
      'this example needs Pods: on a cluster, run kubectl apply -k examples/leader-service',
    );
  }
  const pods = new Pods(stage.server);
  // The operator labels the leader's Pod, and removes the label from other Pods.
  const operator = await stage.worker('operator', {
    program: new URL('../../src/cli/main.ts', import.meta.url),
    words: ['operator', '--leader-label', '--election-namespace', 'default', '--port', '0'],
    environment: {},
  });
  await operator.printed(/"event":"started"/);

  const started: Pod[] = [];
  for (const name of NAMES) started.push(await startPod(stage, pods, name));
  const service = (): Promise<Pod> => selectedPod(pods, started);

  const first = await service();
  say(`the Service reaches ${first.name}`);
  for (let number = 1; number <= 3; number += 1) say(`  ticket ${await ticketOf(service)}`);

  first.worker.signal('SIGTERM');
  say(`${first.name} receives SIGTERM`);
  await first.worker.printed(/^leads no more$/);
  const response = await fetch(first.url);
  say(`${first.name} responds with ${String(response.status)}, ${(await response.text()).trim()}`);
  while ((await service()) === first) await pause(RETRY_DELAY_MS);
  say(`the Service reaches ${(await service()).name}`);
  for (let number = 1; number <= 3; number += 1) say(`  ticket ${await ticketOf(service)}`);
}

async function startPod(stage: Stage, pods: Pods, name: string): Promise<Pod> {
  const kubeconfig = join(stage.directory, name);
  await writeFile(kubeconfig, pods.create(name), { mode: 0o600 });
  const worker = await stage.worker(name, {
    program: new URL('main.ts', import.meta.url),
    environment: { KUBECONFIG: kubeconfig, LEASEHOLD_CONTAINER: 'main', PORT: '0' },
    onLine: (line) => say(`${name} ${line}`),
  });
  const [, port = ''] = await worker.printed(/^serves at port (\d+)$/);
  return { name, worker, url: `http://127.0.0.1:${port}/` };
}

/** Returns the Pod to which the Service would route a request. This example has no kube-proxy to do that. */
async function selectedPod(pods: Pods, started: readonly Pod[]): Promise<Pod> {
  for (;;) {
    const [name, ...others] = pods.selected(SELECTOR);
    const pod = others.length === 0 && started.find((one) => one.name === name);
    if (pod) return pod;
    await pause(RETRY_DELAY_MS);
  }
}

/** Requests a ticket, and retries until the request succeeds. */
async function ticketOf(service: () => Promise<Pod>): Promise<string> {
  for (;;) {
    const response = await fetch((await service()).url);
    const text = await response.text();
    if (response.ok) return text.trim();
    await pause(RETRY_DELAY_MS);
  }
}
