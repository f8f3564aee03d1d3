import { Confirmation } from '../../diagnosis/pod-locks/confirmation.ts';
import { Diagnosis } from '../../inspect/diagnosis.ts';
import type { Facts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { keyOf, type Row, type Problem } from '../shared/messages.ts';
import { resolutionOf } from './resolution.ts';
import { rowsOf } from './rows.ts';
import type { PodContext } from './pod-context.ts';
import { findProblems } from './problems.ts';

/** How long a resolved problem stays visible. */
const SHOW_RESOLVED_MS = 60_000;
/** A released lock stays in the list for this long, so that the other rows do not move constantly. */
const SHOW_RELEASED_MS = 60_000;
/** How many recently released locks are kept for the search. */
const MAX_RELEASED_LOCKS = 1_000;

/** The rows and problems that all pages show. Each update returns only the changes since the previous update. */
export class ViewModel {
  readonly #rows = new Map<string, Row>();
  readonly #rowCache = new WeakMap<Facts, Row>();
  readonly #confirmation = new Confirmation();
  /** The problems that have recently left the list, oldest first. */
  readonly #unlisted = new Map<string, { readonly problem: Problem; readonly since: number }>();
  #found: readonly Problem[] = [];
  /** `#found`, and then the problems that have recently ended. */
  #problems: readonly Problem[] = [];
  #checkedAt = -Infinity;

  get rows(): Row[] {
    return [...this.#rows.values()];
  }

  get problems(): readonly Problem[] {
    return this.#problems;
  }

  /** Updates the rows. Returns the changed rows and the keys of the removed ones. */
  updateRows(
    snapshot: Snapshot,
    pods?: PodContext['pods'],
  ): { readonly rows: Row[]; readonly gone: string[] } {
    const rows: Row[] = [];
    const left = new Map(this.#rows);
    const put = (row: Row): void => {
      const key = keyOf(row);
      const before = left.get(key);
      left.delete(key);
      if (before && isSame(before, row)) return;
      this.#rows.set(key, row);
      rows.push(row);
    };
    for (const row of rowsOf(snapshot, pods, this.#rowCache)) put(row);
    for (const row of freeLocks(left.values(), snapshot.at)) put(row);
    const gone = [...left.keys()];
    for (const key of gone) this.#rows.delete(key);
    return { rows, gone };
  }

  /** Updates the problems, which is slower than updating the rows. Returns undefined if they have not changed. */
  updateProblems(snapshot: Snapshot, podContext: PodContext): readonly Problem[] | undefined {
    const { at } = snapshot;
    const all = findProblems(snapshot, podContext);
    const found = this.#confirmation.filter(all, at, (one) => one.confirmationKey);
    // There are no updates while no page is open, so the previous problems may have ended long ago.
    const previous = at - this.#checkedAt > SHOW_RESOLVED_MS ? [] : this.#found;
    this.#found = found;
    this.#checkedAt = at;
    for (const problem of previous) this.#unlisted.set(problem.id, { problem, since: at });
    for (const { id } of found) this.#unlisted.delete(id);
    const current = new Set(all.map(({ id }) => id));
    for (const [id, { since }] of this.#unlisted) {
      if (at - since > SHOW_RESOLVED_MS) this.#unlisted.delete(id);
    }
    const diagnosis = new Diagnosis(snapshot, podContext.restarts, podContext.electionPods);
    const resolved = [...this.#unlisted.values()].flatMap(({ problem, since }) =>
      current.has(problem.id) ? [] : afterRecovery(problem, since, diagnosis),
    );
    const problems = [...found, ...resolved];
    if (JSON.stringify(problems) === JSON.stringify(this.#problems)) return undefined;
    this.#problems = problems;
    return problems;
  }
}

/** The text is rebuilt on every update, because the holder may change again. */
function afterRecovery(problem: Problem, since: number, diagnosis: Diagnosis): Problem[] {
  const { action: _, command: _command, isPodProblem: _isPod, ...rest } = problem;
  const resolution = resolutionOf(problem, diagnosis);
  return resolution ? [{ ...rest, ...resolution, since, affected: '', remedy: '' }] : [];
}

function isSame(a: Row, b: Row): boolean {
  return a === b || (Object.keys(b) as (keyof Row)[]).every((field) => a[field] === b[field]);
}

/** Returns rows for the most recently released locks. */
function freeLocks(rows: Iterable<Row>, at: number): Row[] {
  const noHolder = { who: '', note: undefined, waiting: 0, waitsSince: undefined };
  const free = { state: 'released', tone: 'quiet', since: at, ...noHolder } as const;
  return [...rows]
    .filter(({ kind }) => kind === 'lock')
    .map((row): Row => {
      if (row.state !== free.state) return { ...row, ...free };
      return at - (row.since ?? at) < SHOW_RELEASED_MS ? row : { ...row, isPast: true };
    })
    .sort((a, b) => (a.since ?? 0) - (b.since ?? 0))
    .slice(-MAX_RELEASED_LOCKS);
}
