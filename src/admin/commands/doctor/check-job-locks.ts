import { commandText } from '../../../cli-runtime/output/command-line.ts';
import { remedyText } from '../../../diagnosis/problem.ts';
import type { JobLockProblem } from '../../../inspect/job-lock-problems.ts';
import type { Finding } from './finding.ts';

export function jobLockFinding({
  kind,
  severity,
  cause,
  remedy,
  lock,
  workload,
}: JobLockProblem): Finding {
  return {
    check: 'job-locks',
    level: severity,
    message: cause,
    remedy: remedyText(remedy, commandText),
    data: { kind, lock, workload },
  };
}
