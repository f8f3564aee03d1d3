import { LeaseholdError, textOf } from '../../util/errors.ts';
import { isOwnCluster, type PodAccess } from './in-cluster.ts';
import { readContextTargets, type ContextTarget } from './kubeconfig-file.ts';

const USE_POD = 'pass --in-cluster (option inCluster: true)';

/** The default kubeconfig of a Pod that also has a service account. */
export class PodKubeconfig {
  readonly #pod: PodAccess;
  readonly #targets: readonly ContextTarget[];
  readonly #current: ContextTarget | undefined;

  /** @throws LeaseholdError `CONFIGURATION` if the kubeconfig cannot be read */
  constructor(pod: PodAccess) {
    this.#pod = pod;
    try {
      this.#targets = readContextTargets();
    } catch (error) {
      const message = `${textOf(error)}. To use this Pod's cluster without that file, ${USE_POD}`;
      throw new LeaseholdError('CONFIGURATION', message, { cause: error });
    }
    this.#current = this.#targets.find(({ isCurrent }) => isCurrent);
  }

  /**
   * Throws if the Pod's tools may use another cluster or namespace than its own. Either may be the place of the locks: a
   * CI runner locks where it deploys, and a controller of a remote cluster locks at home. A wrong guess gives two holders.
   *
   * @param namespace - the namespace of the options, which overrides both the Pod's and the kubeconfig's
   * @throws LeaseholdError `CONFIGURATION`
   */
  checkAgrees(namespace: string | undefined): void {
    const foreign = this.#targets.find((target) => !isHome(target));
    if (foreign) {
      const { source, context, isCurrent, server = '' } = foreign;
      const names = isCurrent
        ? 'names'
        : `has no current context, and its context ${context} names`;
      throw new LeaseholdError(
        'CONFIGURATION',
        `this Pod's API server is ${this.#pod.server}, but ${source} ${names} ${server}. To lock in the Pod's cluster, ${USE_POD}. To lock in the kubeconfig's cluster, ${useContextOf(this.#targets)}`,
      );
    }
    if (!this.#current || namespace !== undefined) return;
    const { source, namespace: named } = this.#current;
    const own = this.#pod.namespace;
    if (own === undefined || named === undefined || named === own) return;
    throw new LeaseholdError(
      'CONFIGURATION',
      `this Pod's namespace is ${own}, but ${source} names ${named}. To lock in ${own}, ${USE_POD}. To lock in ${named}, pass --namespace ${named} (option namespace)`,
    );
  }

  /** Whether kubectl would use the kubeconfig's server. */
  get isUsedByKubectl(): boolean {
    return this.#current?.server !== undefined;
  }

  /** The namespace that kubectl would use, unless that is `default` by omission. */
  get kubectlNamespace(): string | undefined {
    const current = this.#current;
    // In another cluster, a client with `--context` does not use the Pod's namespace either.
    return current?.namespace ?? (current && !isHome(current) ? 'default' : this.#pod.namespace);
  }

  /** What to add to an error if the Pod's service account lacks a permission. */
  get denialAdvice(): string | undefined {
    const usable = this.#targets.filter(({ server }) => server !== undefined);
    return (
      usable[0] &&
      `to use ${usable[0].source} instead of this Pod's service account, ${useContextOf(usable)}`
    );
  }
}

/** Among several contexts, only the user knows the right one. */
function useContextOf(targets: readonly ContextTarget[]): string {
  const names = targets.map(({ context }) => context).join(', ');
  return targets.length === 1
    ? `pass --context ${names} (option context)`
    : `pass --context (option context) with one of ${names}`;
}

/** kubectl uses the Pod's service account for a context without a server. */
function isHome({ server, hasProxy }: ContextTarget): boolean {
  if (server === undefined) return true;
  return !hasProxy && URL.canParse(server) && isOwnCluster(process.env, { server });
}
