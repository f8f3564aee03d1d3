import { isGuardDenial } from '../principal.ts';
import type { Outcome, Refused } from '../outcome.ts';
import type { KubeRequest, Requests } from './transport.ts';

const VERBS = ['get', 'watch', 'post', 'put', 'patch', 'delete'];
/**
 * How often a denial is confirmed. With several API servers, one may report that it is ready while another denies the
 * request.
 */
export const ROUNDS = 4;
const FAILED_CHECK = /^\[-\]\S+ failed/m;
/** The checks of `/readyz` that fail only during startup. Others, such as `etcd` or `kms-providers`, do not affect RBAC. */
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
   * @param areKnown - whether a rules review has confirmed all permissions
   * @param isStarting - checks whether the API server is still starting
   */
  constructor(areKnown: boolean, isStarting: () => Promise<boolean>) {
    this.#granted = new Set(areKnown ? VERBS : []);
    this.#isStarting = isStarting;
  }

  /**
   * Sends a request, and marks a denial (403) as `mayPass` if the client had the permission before, or if the API
   * server has just started.
   *
   * @param probe - sends a GET. Called if this verb was never granted: if the GET is permitted, only this verb is
   *   missing
   */
  async classify<T>(
    verb: string,
    send: () => Promise<Outcome<T>>,
    probe: () => Promise<Outcome<unknown>>,
  ): Promise<Outcome<T>> {
    let outcome = await send();
    for (let round = 1; isDenied(outcome); round += 1) {
      if (this.#missing.has(verb)) return outcome;
      const isTransient =
        this.#had(verb) ||
        hasNotLoadedRoles(outcome) ||
        (await this.#isStarting()) ||
        (this.#granted.size > 0 && !isPermitted(await probe()));
      if (isTransient) return { ...outcome, mayPass: true };
      if (round > ROUNDS) this.#missing.add(verb);
      // A denied request had no effect, so it is safe to resend. Another API server may receive it.
      else outcome = await send();
    }
    if (isPermitted(outcome)) this.#granted.add(verb);
    return outcome;
  }

  /** Whether the user had this permission before. A user with any other permission is assumed to have had `get`. */
  #had(verb: string): boolean {
    return this.#granted.has(verb) || (verb === 'get' && this.#granted.size > 0);
  }
}

/**
 * Checks whether the API server is still starting. Pass the lane of the denied request, so that the check is likely to
 * reach the same replica.
 */
export async function isStarting(
  requests: Requests,
  limits: Pick<KubeRequest, 'deadline' | 'lane'>,
): Promise<boolean> {
  const ready = await requests.request({ method: 'GET', path: '/readyz', ...limits });
  if (ready.kind === 'done') return false;
  // The response is plain text, so its outcome is `unknown`.
  if (ready.kind === 'unknown') {
    const { status, text = '' } = ready;
    if (FAILED_CHECK.test(text)) return FAILED_STARTUP_CHECK.test(text);
    // No response, or a server error without the list of checks, proves nothing: the server may be restarting.
    return status === undefined || status >= 500;
  }
  // Every user may read `/readyz`, but only after the server has loaded its roles.
  return ready.status === 429 || ready.message.includes('cannot get path "/readyz"');
}

/**
 * Whether the server has not loaded any roles yet, even if it reports that it is ready. These three roles always exist.
 */
export function hasNotLoadedRoles({ message }: Pick<Refused, 'message'>): boolean {
  return /"system:(basic-user|discovery|public-info-viewer)" not found/.test(message);
}

/** Whether the user lacks the permission. Admission also responds with 403, but it rejects the object, not the user. */
function isDenied(outcome: Outcome<unknown>): outcome is Refused {
  if (outcome.kind !== 'refused' || outcome.status !== 403 || isGuardDenial(outcome.message)) {
    return false;
  }
  if (outcome.causes.some(({ reason }) => reason === 'NamespaceTerminating')) return false;
  return !/exceeded quota|denied (the )?request/.test(outcome.message);
}

/**
 * Whether the outcome proves that the user has the permission. The server checks authorization before it processes a
 * request.
 */
function isPermitted(outcome: Outcome<unknown>): boolean {
  if (outcome.kind === 'refused') return ![401, 429].includes(outcome.status) && !isDenied(outcome);
  return outcome.kind === 'done';
}
