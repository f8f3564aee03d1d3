import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { load } from 'js-yaml';
import { expect, test } from 'vitest';
import { applicationRules } from '../../harness/cluster/application.ts';
import { useWorld } from './use-world.ts';

const example = join(import.meta.dirname, '../../examples/sidecar');
const sends = /^sends the report of ([\d.]+)$/;

const world = useWorld();

/**
 * Returns the Deployment of the sidecar example. The images are replaced with images that are available on the test
 * nodes.
 */
async function deployment(): Promise<object> {
  const { image, python } = world().surroundings;
  const text = await readFile(join(example, 'deployment.yaml'), 'utf8');
  return load(
    text
      .replace('image: leasehold\n', `image: ${image}\n`)
      .replace('image: docker.io/library/python:3-slim\n', `image: ${python}\n`),
  ) as object;
}

/** Returns the sidecar's response to a request from inside its Pod. */
async function responseOf(pod: string): Promise<unknown> {
  const { kubectl, kubeconfig } = world().surroundings;
  const script = `fetch('http://127.0.0.1:4040/').then(async (it) => console.log(await it.text()))`;
  const where = ['--kubeconfig', kubeconfig, '--namespace', world().namespace];
  const args = ['exec', ...where, pod, '--container', 'leader', '--', 'node', '-e', script];
  return JSON.parse((await promisify(execFile)(kubectl, args)).stdout);
}

test('a Python program with a sidecar works only in the leader Pod, and fails over when that Pod is deleted', async () => {
  await world().createAccount('leasehold-example', applicationRules());
  await world().create('/api/v1', 'configmaps', {
    metadata: { name: 'reports' },
    data: { 'main.py': await readFile(join(example, 'main.py'), 'utf8') },
  });
  await world().create('/apis/apps/v1', 'deployments', await deployment());

  const [{ pod: first }] = await world().logs.until('a report', ({ text }) => sends.test(text));
  await world().logs.until('both programs', ({ text }) => text === 'starts', 2);
  for (const pod of await world().podsOf('app=reports')) {
    expect(await responseOf(pod)).toEqual({ name: first });
  }

  await world().deletePod(first);
  const isNext = ({ pod, text }: { pod: string; text: string }): boolean =>
    pod !== first && sends.test(text);
  const [next] = await world().logs.until('a report of another Pod', isNext);
  await world().logs.untilEnded([first]);
  const timeOf = (text: string): number => Number(sends.exec(text)?.[1]);
  const last = world().logs.lines.findLast(({ pod, text }) => pod === first && sends.test(text));
  // The old leader may keep working for 5 s after the last response from its sidecar. The new leader must therefore
  // start at least 5 s later, with a tolerance of 0.1 s. Both Pods use the same node's clock.
  expect(timeOf(next.text)).toBeGreaterThan(timeOf(last?.text ?? '') + 4.9);
});
