import { causeText, remedyText, type Problem } from '../../../diagnosis/problem.ts';
import { commandText } from '../../../cli-runtime/output/command-line.ts';

/** The severity of a finding. `good` and `info` need no action. */
export type Level = 'good' | 'info' | 'warning' | 'bad';

/** The result of one check. Warnings and errors always have a remedy. */
export type Finding = OkFinding | ProblemFinding;

interface FindingBase {
  /** The stable, machine-readable name of the check. */
  readonly check: string;
  readonly message: string;
  /** Machine-readable details. The name of a numeric field includes its unit. */
  readonly data?: Readonly<Record<string, unknown>>;
}

interface OkFinding extends FindingBase {
  readonly level: 'good' | 'info';
  readonly remedy?: string;
}

export interface ProblemFinding extends FindingBase {
  readonly level: 'warning' | 'bad';
  readonly remedy: string;
}

export function findingOf(
  check: string,
  problem: Problem,
  now: number,
  data: NonNullable<Finding['data']>,
): Finding {
  const remedy = remedyText(problem.remedy, commandText);
  return { check, level: problem.severity, message: causeText(problem, now), remedy, data };
}
