import { LeaseholdError, textOf } from '../../util/errors.ts';
import { isOwnCluster, type PodAccess } from './in-cluster.ts';
import { readCurrentContext, type CurrentContext } from './kubeconfig-file.ts';

const USE_POD = 'pass --in-cluster (option inCluster: true)';

/**
 * Throws if kubectl would use another cluster or namespace than the Pod's own. Either may be the place of the locks: a
 * CI runner locks where it deploys, and a controller of a remote cluster locks at home. A wrong guess gives two holders.
 *
 * @param namespace - the namespace of the options, which overrides both the Pod's and the kubeconfig's
 * @throws LeaseholdError `CONFIGURATION`
 */
export function checkKubeconfigAgrees(pod: PodAccess, namespace: string | undefined): void {
  const current = currentContext();
  if (!current) return;
  const { source, context, server = '' } = current;
  if (!isHome(current)) {
    throw new LeaseholdError(
      'CONFIGURATION',
      `this Pod's API server is ${pod.server}, but ${source} names ${server}. To lock in the Pod's cluster, ${USE_POD}. To lock in the kubeconfig's cluster, pass --context ${context} (option context)`,
    );
  }
  const [own, named] = [pod.namespace, current.namespace];
  if (namespace !== undefined || own === undefined || named === undefined || named === own) return;
  throw new LeaseholdError(
    'CONFIGURATION',
    `this Pod's namespace is ${own}, but ${source} names ${named}. To lock in ${own}, ${USE_POD}. To lock in ${named}, pass --namespace ${named} (option namespace)`,
  );
}

/** Returns whether kubectl would use the kubeconfig's server, and its namespace unless that is `default` by omission. */
export function kubectlTarget(pod: PodAccess): {
  readonly usesKubeconfig: boolean;
  readonly namespace: string | undefined;
} {
  const current = currentContext();
  // In another cluster, a client with `--context` does not use the Pod's namespace either.
  const fallback = current && !isHome(current) ? 'default' : pod.namespace;
  return {
    usesKubeconfig: current?.server !== undefined,
    namespace: current?.namespace ?? fallback,
  };
}

/** kubectl uses the Pod's service account for a context without a server. */
function isHome({ server, hasProxy }: CurrentContext): boolean {
  if (server === undefined) return true;
  return !hasProxy && URL.canParse(server) && isOwnCluster(process.env, { server });
}

function currentContext(): CurrentContext | undefined {
  try {
    return readCurrentContext();
  } catch (error) {
    const message = `${textOf(error)}. To use this Pod's cluster without that file, ${USE_POD}`;
    throw new LeaseholdError('CONFIGURATION', message, { cause: error });
  }
}
