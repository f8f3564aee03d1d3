import { kindOf, type Difference } from './facts.ts';

interface Listed {
  /** What changes for a program, in a sentence. */
  readonly change: string;
  readonly programs: RegExp;
  /** Matches the name of a fact, followed by ` rises` or ` falls`. */
  readonly facts: RegExp;
}

/** Something new, such as an event or a warning. It explains only facts that the release does not have at all. */
interface Addition extends Listed {
  readonly kind: 'addition';
}

interface Correction extends Listed {
  readonly kind: 'correction';
  /** A test in which the release gives a wrong result. `file` is relative to `test`. */
  readonly test: { readonly file: string; readonly title: string };
}

/**
 * Two processes write at the same instant, and the other one comes first. Requests in a `TestCluster` take no time, so
 * no seed changes their order. It explains only requests that are no longer sent.
 */
interface Tie extends Listed {
  readonly kind: 'tie';
}

/** An entry of `test/release/breaks.ts`. */
interface Break extends Listed {
  readonly kind: 'break';
}

export type Approval = Addition | Correction | Tie | Break;

export function explains(
  approval: Approval,
  program: string,
  { fact, before, after }: Difference,
): boolean {
  // A new error or abort takes a success away.
  const isAdded = before === 0 && !/ fails with | aborts with |\(ms\)$/.test(fact);
  if (approval.kind === 'addition' && !isAdded) return false;
  const isSaved = kindOf(fact) === 'requests' && after < before;
  if (approval.kind === 'tie' && !isSaved) return false;
  return (
    approval.programs.test(program) &&
    approval.facts.test(`${fact} ${after > before ? 'rises' : 'falls'}`)
  );
}
