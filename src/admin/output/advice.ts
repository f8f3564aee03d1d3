import { holderOfSession } from '../../diagnosis/holder/holder.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import { causeText, type Problem, type Remedy } from '../../diagnosis/problem.ts';
import type { LockPodsView, View } from '../../inspect/views.ts';
import { cmd, commandText } from '../../cli-runtime/output/command-line.ts';
import { printable } from '../../cli-runtime/output/text.ts';

/** Each holder of a semaphore may have a problem. */
export const MAX_POD_PROBLEMS = 3;

/** One line of advice: a sentence, or a command that the user can copy. */
export type Advice = string | { readonly command: string };

/** The steps that an on-call engineer can take for this object. Empty if no action is needed. */
export function advice(view: View, problems: readonly Problem[], now: number): Advice[] {
  return [
    ...(view.kind === 'Lock' && view.pods ? podProblemAdvice(view.pods) : []),
    ...problemsAdvice(problems, now),
    ...hints(view),
  ];
}

export function problemsAdvice(problems: readonly Problem[], now: number): Advice[] {
  return problems.slice(0, MAX_POD_PROBLEMS).flatMap((problem) => problemAdvice(problem, now));
}

function problemAdvice(problem: Problem, now: number): Advice[] {
  return [`Cause: ${printable(causeText(problem, now))}.`, ...remedyAdvice(problem.remedy)];
}

function remedyAdvice(remedy: Remedy): Advice[] {
  return remedy.flatMap(({ text, command }) => {
    const sentence = printable(text.charAt(0).toUpperCase() + text.slice(1));
    return command ? [`${sentence}:`, { command: commandText(command) }] : [`${sentence}.`];
  });
}

/** What the user can do with an object, regardless of its problems. */
function hints(view: View): Advice[] {
  const { name, namespace } = view;
  if (view.kind === 'Election' && view.state === 'led') {
    return [
      'To let another candidate lead, for example if the work hangs:',
      { command: cmd`leasehold resign ${name} -n ${namespace}` },
      'If the leader does not react, delete its Pod.',
    ];
  }
  if (view.kind === 'Session' && view.holds.length > 0) {
    const holder = holderOfSession(view);
    if (holder.kind !== 'reservation') return [];
    return remedyAdvice(endReservation(holder, namespace));
  }
  if (view.kind === 'LockServer' && view.state === 'serving') {
    return [
      'To see the locks of this server:',
      { command: cmd`leasehold ls --server ${name} -n ${namespace}` },
    ];
  }
  return [];
}

function podProblemAdvice({ problems }: LockPodsView): Advice[] {
  const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
  return problems
    .slice(0, MAX_POD_PROBLEMS)
    .flatMap((problem) => [
      `${sentence(problem.remedy)}.`,
      ...problem.steps.flatMap(({ text, command }) =>
        command ? [`${sentence(text)}:`, { command: commandText(command) }] : [],
      ),
    ]);
}
