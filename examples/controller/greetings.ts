/** Reads and writes the custom resource of crd.yaml with client-node. */
import * as k8s from '@kubernetes/client-node';

export interface Greeting {
  metadata: { name: string; namespace: string; generation: number; resourceVersion: string };
  spec: { name: string };
  status?: { message: string; observedGeneration: number };
}

const RESOURCE = { group: 'example.com', version: 'v1', plural: 'greetings' };
const REQUEST_TIMEOUT_MS = 30_000;
const RESTART_DELAY_MS = 2_000;

const config = new k8s.KubeConfig();
config.loadFromDefault();
const api = config.makeApiClient(k8s.CustomObjectsApi);

/**
 * Starts an informer that runs until the process exits. Resolves after its first successful list.
 * Without a namespace, it watches all namespaces.
 */
export async function watchGreetings(
  namespace?: string,
): Promise<k8s.Informer<Greeting> & k8s.ObjectCache<Greeting>> {
  const { group, version, plural } = RESOURCE;
  const scope = namespace ? `/namespaces/${namespace}` : '';
  const path = `/apis/${group}/${version}${scope}/${plural}`;
  const listed = Promise.withResolvers<undefined>();
  const informer = k8s.makeInformer(config, path, async () => {
    const list: unknown = namespace
      ? await api.listNamespacedCustomObject({ ...RESOURCE, namespace }, abortable())
      : await api.listClusterCustomObject(RESOURCE, abortable());
    listed.resolve(undefined);
    return list as k8s.KubernetesListObject<Greeting>;
  });
  // The informer does not reconnect after an error.
  informer.on('error', (error) => {
    console.error(`cannot watch ${plural}, retrying: ${String(error)}`);
    setTimeout(() => void informer.start(), RESTART_DELAY_MS);
  });
  await informer.start(); // also resolves if the list has failed
  await listed.promise;
  return informer;
}

/** Fails with 409 if the object has changed since it was read, so a late write cannot replace a newer status. */
export async function updateStatus(body: Greeting, signal: AbortSignal): Promise<void> {
  const { name, namespace } = body.metadata;
  const request = { ...RESOURCE, namespace, name, body };
  await api.replaceNamespacedCustomObjectStatus(request, abortable(signal));
}

/** Returns options that abort a request by a signal or a timeout. client-node needs a middleware for both. */
function abortable(...signals: AbortSignal[]): k8s.ConfigurationOptions {
  const middleware: k8s.ObservableMiddleware = {
    pre(request) {
      request.setSignal(AbortSignal.any([...signals, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]));
      return new k8s.Observable(Promise.resolve(request));
    },
    post: (response) => new k8s.Observable(Promise.resolve(response)),
  };
  return { middleware: [middleware], middlewareMergeStrategy: 'append' };
}
