/** A Helm release whose upgrades and rollbacks last until the test completes their hooks. */
import { eventually } from '../../../harness/process/program.ts';
import { createRunner, type Fixture, type Runner } from './runner.ts';

/** No kubelet runs this Pod, so Helm waits until the test calls `completeHook`. */
const hook = (name: string): string => `
apiVersion: v1
kind: Pod
metadata: { name: ${name}, annotations: { helm.sh/hook: ${name} } }
spec: { serviceAccountName: web, restartPolicy: Never, containers: [{ name: hook, image: none }] }
`;

const TEMPLATES = `
apiVersion: v1
kind: ServiceAccount
metadata: { name: web }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: web }
data: { revision: "{{ .Release.Revision }}" }
---${hook('post-upgrade')}---${hook('pre-rollback')}`;

const pathOf = ({ namespace }: Fixture, path: string): string =>
  `/api/v1/namespaces/${namespace}/${path}`;

/** Installs the release `web` from `./chart`. */
export async function installChart(fixture: Fixture, helm: string): Promise<Runner> {
  const runner = await createRunner(fixture, { helm });
  await runner.write('chart/Chart.yaml', 'apiVersion: v2\nname: web\nversion: 1.0.0\n');
  await runner.write('chart/templates/all.yaml', TEMPLATES);
  await runner.write('smoke-test', '#!/bin/sh\necho smoke test passed\n');
  await runner.run('helm install web ./chart');
  return runner;
}

export async function untilHook(fixture: Fixture, name: string): Promise<void> {
  await eventually(`the hook ${name}`, async () => {
    const { status } = await fixture.cluster.request('GET', pathOf(fixture, `pods/${name}`));
    return status === 200;
  });
}

export async function completeHook(fixture: Fixture, name: string): Promise<void> {
  const { cluster } = fixture;
  const path = pathOf(fixture, `pods/${name}/status`);
  const pod = await cluster.expect<{ status: object }>('GET', path);
  await cluster.expect('PUT', path, { ...pod, status: { ...pod.status, phase: 'Succeeded' } });
}

export async function deployedRevision(fixture: Fixture): Promise<string> {
  const { data } = await fixture.cluster.expect<{ data: { revision: string } }>(
    'GET',
    pathOf(fixture, 'configmaps/web'),
  );
  return data.revision;
}
