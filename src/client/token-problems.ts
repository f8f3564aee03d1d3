import type { Cluster } from '../kube/cluster.ts';
import { isOwnCluster } from '../kube/config/in-cluster.ts';
import { identityOf, podClaims, tokenNamespace } from './identity.ts';

type Target = Pick<Cluster, 'access' | 'namespace'>;

/** Why the sessions of a process cannot name its Pod. Both texts start in lower case. */
interface TokenProblem {
  readonly cause: string;
  readonly remedy: string;
}

/** Finds a problem of the token's volume. A process that has chosen another cluster or namespace has none. */
export async function tokenProblem(
  env: NodeJS.ProcessEnv,
  cluster: Target,
): Promise<TokenProblem | undefined> {
  const { access, namespace } = cluster;
  if (!isOwnCluster(env, access)) return undefined;
  const authorization = await access.authorization(false);
  const own = env.POD_NAMESPACE || (tokenNamespace(authorization) ?? access.namespace);
  const { owner } = identityOf(env, podClaims(authorization), cluster, undefined);
  if (owner || own !== namespace) return undefined;
  return {
    cause: 'its credentials name no Pod, as with a token from a Secret',
    remedy:
      'mount a projected service account token, or set POD_NAME, POD_UID and POD_NAMESPACE by the downward API',
  };
}

export function problemText({ cause, remedy }: TokenProblem): string {
  return `${cause}. To fix this, ${remedy}`;
}
