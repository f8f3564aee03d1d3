/** Builds the Pod of a Deployment. With its status, defaults and `managedFields`, it has about 6 KB of JSON. */
export function applicationPod(name: string): object {
  const env = Array.from({ length: 12 }, (_, index) => ({
    name: `VARIABLE_${index}`,
    value: 'x'.repeat(40),
  }));
  const main = {
    name: 'main',
    image: 'example.invalid/shop/billing:1.24.3',
    env,
    ports: [{ name: 'http', containerPort: 8080 }],
    resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
    readinessProbe: { httpGet: { path: '/readyz', port: 'http' } },
  };
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'billing-7d9f8c6b5' };
  return {
    metadata: {
      name,
      labels: { app: 'billing', 'pod-template-hash': '7d9f8c6b5' },
      ownerReferences: [{ ...owner, uid: '7a5d6e7c-3b0f-4b4e-9d2a-5f1c8e6b9a10' }],
    },
    spec: { nodeName: 'node', containers: [main] },
  };
}

/** What the kubelet reports for that Pod, after one restart if `hasRestarted` is true. */
export function runningStatus(hasRestarted: boolean): object {
  const startedAt = new Date().toISOString();
  const types = ['PodScheduled', 'Initialized', 'ContainersReady', 'Ready'];
  const terminated = {
    containerID: `containerd://${'a'.repeat(64)}`,
    exitCode: 1,
    reason: 'Error',
    startedAt,
    finishedAt: startedAt,
  };
  const container = {
    name: 'main',
    image: 'example.invalid/shop/billing:1.24.3',
    imageID: `example.invalid/shop/billing@sha256:${'b'.repeat(64)}`,
    containerID: `containerd://${'c'.repeat(64)}`,
    ready: true,
    restartCount: hasRestarted ? 1 : 0,
    state: { running: { startedAt } },
    lastState: hasRestarted ? { terminated } : {},
  };
  return {
    phase: 'Running',
    startTime: startedAt,
    conditions: types.map((type) => ({ type, status: 'True', lastTransitionTime: startedAt })),
    containerStatuses: [container],
  };
}
