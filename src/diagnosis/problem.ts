import { durationText } from '../util/text.ts';
import type { Command } from '../util/message.ts';

/**
 * - `info`: expected to end without any action. Only `describe` shows it.
 * - `warning`: may need action.
 * - `bad`: does not end without action, or endangers mutual exclusion.
 */
export type Severity = 'info' | 'warning' | 'bad';

export type { Command };

export interface RemedyStep {
  /** What to do, or the purpose of the command. Starts in lower case, and has no final punctuation. */
  readonly text: string;
  readonly command?: Command;
}

export type Remedy = readonly [RemedyStep, ...RemedyStep[]];

/**
 * One result of a diagnosis. Subtypes add the objects that it concerns. Times are in milliseconds, on the clock of the
 * facts.
 */
export interface Problem<Kind extends string = string> {
  readonly kind: Kind;
  readonly severity: Severity;
  /** What is wrong and why. Names its subject, starts in lower case, and has no final punctuation. */
  readonly cause: string;
  readonly remedy: Remedy;
  readonly since?: number | undefined;
  /** When the problem ends without any action, if it does. */
  readonly until?: number | undefined;
}

/** Formats a remedy as one line. */
export function remedyText(remedy: Remedy, format: (command: Command) => string): string {
  return remedy
    .map(({ text, command }) => (command ? `${text}: ${format(command)}` : text))
    .join('; ');
}

export function needsAttention<One extends Pick<Problem, 'severity'>>(
  problem: One,
): problem is One & { readonly severity: 'warning' | 'bad' } {
  return problem.severity !== 'info';
}

/** The cause of a problem, and when it ends. */
export function causeText({ cause, until }: Problem, now: number): string {
  if (until === undefined) return cause;
  const seconds = Math.max(1, Math.ceil((until - now) / 1_000));
  return `${cause}. This resolves itself within about ${durationText(seconds)}`;
}
