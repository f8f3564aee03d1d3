import { guardRefuses } from '../principal.ts';
import type { Outcome, Refused } from '../outcome.ts';
import type { KubeRequest, Requests } from './transport.ts';

const VERBS = ['get', 'watch', 'post', 'put', 'patch', 'delete'];
/** One of several API servers may say that it is ready, and another one deny the request. */
export const ROUNDS = 4;
const FAILED_CHECK = /^\[-\]\S+ failed/m;
/** The checks of `/readyz` that fail only during startup. Others, such as `etcd` or `kms-providers`, do not affect RBAC. */
const FAILED_STARTUP_CHECK = /^\[-\](informer-sync|poststarthook\/\S+) failed/m;

/**
 * Tells a denial that may pass from a missing permission. After a restart, kube-apiserver denies all requests of ordinary
 * users until its caches are filled.
 */
export class Permissions {
  readonly #granted: Set<string>;
  /** What API servers that had started denied, again and again. */
  readonly #missing = new Set<string>();
  readonly #isStarting: () => Promise<boolean>;

  /**
   * @param areKnown - whether the API server has listed all permissions
   * @param isStarting - asks the API server whether it is not ready yet
   */
  constructor(areKnown: boolean, isStarting: () => Promise<boolean>) {
    this.#granted = new Set(areKnown ? VERBS : []);
    this.#isStarting = isStarting;
  }

  /**
   * Sends a request, and marks its denial (403) as `mayPass` if the client had the permission before, or if the API
   * server has just started.
   *
   * @param look - sends a GET. Called if this verb was never granted: if the GET is permitted, only this verb is missing
   */
  async judge<T>(
    verb: string,
    send: () => Promise<Outcome<T>>,
    look: () => Promise<Outcome<unknown>>,
  ): Promise<Outcome<T>> {
    let outcome = await send();
    for (let round = 1; isDenied(outcome); round += 1) {
      if (this.#missing.has(verb)) return outcome;
      const isForNow =
        this.#had(verb) ||
        knowsNoRoles(outcome) ||
        (await this.#isStarting()) ||
        (this.#granted.size > 0 && !isPermitted(await look()));
      if (isForNow) return { ...outcome, mayPass: true };
      if (round > ROUNDS) this.#missing.add(verb);
      // A denied request was not done, so it can be sent again. Another API server may answer it.
      else outcome = await send();
    }
    if (isPermitted(outcome)) this.#granted.add(verb);
    return outcome;
  }

  /** Whether the user had this permission. Who has any other one may also read. */
  #had(verb: string): boolean {
    return this.#granted.has(verb) || (verb === 'get' && this.#granted.size > 0);
  }
}

/** Asks the API server whether it is still starting. Of several, the same one may answer if the lane is the same. */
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
  // Every user may ask this, but only after the server has read its roles.
  return ready.status === 429 || ready.message.includes('cannot get path "/readyz"');
}

/** Each server has these roles from its start. So it has not read any yet, even if it says that it is ready. */
export function knowsNoRoles({ message }: Pick<Refused, 'message'>): boolean {
  return /"system:(basic-user|discovery|public-info-viewer)" not found/.test(message);
}

/** Whether the user lacks the permission. Admission also answers with 403, but refuses the object and not the user. */
function isDenied(outcome: Outcome<unknown>): outcome is Refused {
  if (outcome.kind !== 'refused' || outcome.status !== 403 || guardRefuses(outcome.message)) {
    return false;
  }
  if (outcome.causes.some(({ reason }) => reason === 'NamespaceTerminating')) return false;
  return !/exceeded quota|denied (the )?request/.test(outcome.message);
}

/** Whether the user has the permission. The server checks that first. */
function isPermitted(outcome: Outcome<unknown>): boolean {
  if (outcome.kind === 'refused') return ![401, 429].includes(outcome.status) && !isDenied(outcome);
  return outcome.kind === 'done';
}
