import { reviewAccess } from '../../kube/access-review.ts';
import type { Requests } from '../../kube/transport/requests.ts';
import type { Clock } from '../../util/clock.ts';
import type { Action, CheckedAction, Problem } from '../shared/messages.ts';
import { REPAIRS } from './actions.ts';

/** How long a granted permission is cached. */
const ALLOWED_MS = 60_000;
/** A denial is cached only briefly, because the user may be waiting for a role while the page is open. */
const DENIED_MS = 5_000;

/** Checks and caches the user's permissions in each namespace, using access reviews. */
export class Permissions {
  readonly #requests: Requests;
  readonly #clock: Clock;
  readonly #cache = new Map<string, { readonly isAllowed: Promise<boolean>; until: number }>();

  constructor(requests: Requests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
  }

  /** Returns the action, with `forbidden` set if the user lacks a permission for it. */
  async check(action: Action): Promise<CheckedAction> {
    const { role = 'leasehold-repair', rules } = REPAIRS[action.repair];
    const needed = rules.flatMap(({ group, resource, verbs }) =>
      verbs.map((verb) => ({ namespace: action.namespace, group, resource, verb })),
    );
    const allowed = await Promise.all(needed.map((one) => this.#isAllowed(one)));
    const missing = needed.filter((_, index) => !allowed[index]);
    if (missing.length === 0) return action;
    const verbs = missing.map(({ verb }) => verb).join(', ');
    const forbidden = `needs the role ${role}: you are not permitted to ${verbs} ${missing[0]?.resource ?? ''}`;
    return { ...action, forbidden };
  }

  /** Like {@link check}, for the action of each problem. */
  checkProblems(problems: readonly Problem[]): Promise<Problem[]> {
    return Promise.all(
      problems.map(async (problem) => {
        const { action } = problem;
        return action ? { ...problem, action: await this.check(action) } : problem;
      }),
    );
  }

  /** Returns true if the access review itself fails, so that the API server decides on the action. */
  #isAllowed(access: Parameters<typeof reviewAccess>[1]): Promise<boolean> {
    const key = Object.values(access).join('/');
    const now = this.#clock.now();
    const known = this.#cache.get(key);
    if (known && known.until > now) return known.isAllowed;
    const entry = {
      until: Infinity,
      isAllowed: reviewAccess(this.#requests, access).then((outcome): boolean => {
        const isGranted = outcome.kind === 'done' && outcome.body !== false;
        entry.until = now + (isGranted ? ALLOWED_MS : DENIED_MS);
        return isGranted || outcome.kind !== 'done';
      }),
    };
    this.#cache.set(key, entry);
    return entry.isAllowed;
  }
}

/**
 * Keeps the buttons in one page's problem list in step with the user's permissions. Access reviews take time, so the
 * page first receives the problems without their result.
 */
export class ProblemButtons {
  readonly #permissions: Permissions;
  readonly #send: (problems: readonly Problem[]) => void;
  #problems: readonly Problem[] = [];
  /** The denials that the page shows. */
  #shown = '';
  #checkedAt = -Infinity;

  constructor(permissions: Permissions, send: (problems: readonly Problem[]) => void) {
    this.#permissions = permissions;
    this.#send = send;
  }

  /** @param sent - the problems that the page has just received, if they have changed */
  async refresh(sent: readonly Problem[] | undefined, now: number): Promise<void> {
    if (sent) [this.#problems, this.#shown] = [sent, denialsIn(sent)];
    else if (now - this.#checkedAt < DENIED_MS) return;
    this.#checkedAt = now;
    const problems = this.#problems;
    const checked = await this.#permissions.checkProblems(problems);
    const denials = denialsIn(checked);
    if (problems !== this.#problems || denials === this.#shown) return;
    this.#shown = denials;
    this.#send(checked);
  }
}

function denialsIn(problems: readonly Problem[]): string {
  return problems.map(({ action }) => action?.forbidden).join();
}
