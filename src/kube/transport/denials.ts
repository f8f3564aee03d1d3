import { lacksPermission } from '../rejection.ts';
import type { Outcome, Refused } from '../outcome.ts';
import type { KubeRequest, Requests } from './requests.ts';

const VERBS = ['get', 'watch', 'post', 'put', 'patch', 'delete'];
/**
 * How many times a request is resent after a 403, before the denial counts as final. One readiness check is not enough
 * if there are several API servers. A starting replica may deny the request, while a ready replica responds to the
 * check.
 */
export const DENIAL_RECHECKS = 4;
const FAILED_CHECK = /^\[-\]\S+ failed/m;
/**
 * Matches the failed `/readyz` checks that mean the API server is still starting. Other checks, such as `etcd` or
 * `kms-providers`, do not affect RBAC.
 */
const FAILED_STARTUP_CHECK = /^\[-\](informer-sync|poststarthook\/\S+) failed/m;

/**
 * Distinguishes a transient denial from a missing permission. After a restart, kube-apiserver denies all requests of
 * ordinary users until its caches have synced.
 */
export class Permissions {
  readonly #granted: Set<string>;
  /** The verbs that fully started API servers have denied repeatedly. */
  readonly #missing = new Set<string>();
  readonly #isStarting: () => Promise<boolean>;

  /**
   * @param areKnown - whether a SelfSubjectRulesReview has confirmed all permissions
   * @param isStarting - checks whether the API server is still starting
   */
  constructor(areKnown: boolean, isStarting: () => Promise<boolean>) {
    this.#granted = new Set(areKnown ? VERBS : []);
    this.#isStarting = isStarting;
  }

  /**
   * Sends a request. Marks a 403 as possibly transient (`mayPass`) if the client had the permission before, or if the
   * API server has just started.
   *
   * @param probe - sends a GET to check whether the server denies all requests. Called after a 403 if no request with
   *   this `verb` has ever succeeded. If the server permits the GET, the permission for `verb` is really missing
   */
  async classify<T>(
    verb: string,
    send: () => Promise<Outcome<T>>,
    probe: () => Promise<Outcome<unknown>>,
  ): Promise<Outcome<T>> {
    let outcome = await send();
    for (let round = 1; outcome.kind === 'refused' && lacksPermission(outcome); round += 1) {
      if (this.#missing.has(verb)) return outcome;
      const isTransient =
        this.#had(verb) ||
        hasNotLoadedRoles(outcome) ||
        (await this.#isStarting()) ||
        (this.#granted.size > 0 && !isPermitted(await probe()));
      if (isTransient) return { ...outcome, mayPass: true };
      if (round > DENIAL_RECHECKS) this.#missing.add(verb);
      // A denied request had no effect, so it is safe to resend. Another API server may receive it.
      else outcome = await send();
    }
    if (isPermitted(outcome)) this.#granted.add(verb);
    return outcome;
  }

  /**
   * Whether the API server has permitted a request with this verb before. If it has permitted any verb, `get` also
   * counts as permitted.
   */
  #had(verb: string): boolean {
    return this.#granted.has(verb) || (verb === 'get' && this.#granted.size > 0);
  }
}

/** Whether the user lacks a permission, and the API server does not merely deny everything while it starts. */
export async function isPermanentDenial(
  requests: Requests,
  outcome: Outcome<unknown>,
  limits: Pick<KubeRequest, 'deadline' | 'lane'>,
): Promise<boolean> {
  if (outcome.kind !== 'refused' || !lacksPermission(outcome)) return false;
  return !hasNotLoadedRoles(outcome) && !(await isStarting(requests, limits));
}

/**
 * Checks `/readyz` to see whether the API server is still starting. Pass the lane (connection pool) of the denied
 * request, so that the check is likely to reach the same replica.
 */
export async function isStarting(
  requests: Requests,
  limits: Pick<KubeRequest, 'deadline' | 'lane'>,
): Promise<boolean> {
  const ready = await requests.request({ method: 'GET', path: '/readyz', ...limits });
  if (ready.kind === 'done') return false;
  // `/readyz` returns plain text, so the outcome is `unknown` even if the server is ready.
  if (ready.kind === 'unknown') {
    const { status, text = '' } = ready;
    if (FAILED_CHECK.test(text)) return FAILED_STARTUP_CHECK.test(text);
    // Assume that the server is restarting if it sent no response, or a 5xx without the list of checks.
    return status === undefined || status >= 500;
  }
  // A denial of `/readyz` also indicates startup: every user may read that path once the server has loaded its RBAC
  // roles.
  return ready.status === 429 || ready.message.includes('cannot get path "/readyz"');
}

/**
 * Whether the error message shows that the API server has not loaded its RBAC roles yet. Such a message says that a
 * built-in role was not found, although built-in roles always exist. This can happen even after `/readyz` reports that
 * the server is ready.
 */
export function hasNotLoadedRoles({ message }: Pick<Refused, 'message'>): boolean {
  return /"system:(basic-user|discovery|public-info-viewer)" not found/.test(message);
}

/**
 * Whether the outcome proves that the user has the permission. Errors such as 404 or 409 are also proof, because the
 * server returns them only for authorized requests.
 */
function isPermitted(outcome: Outcome<unknown>): boolean {
  if (outcome.kind === 'refused')
    return ![401, 429].includes(outcome.status) && !lacksPermission(outcome);
  return outcome.kind === 'done';
}
