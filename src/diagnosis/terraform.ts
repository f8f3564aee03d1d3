import type { TerraformLock } from '../protocol/terraform-lock.ts';
import type { Problem } from './problem.ts';

/**
 * A Terraform state lock counts as stale after this long. Terraform runs take minutes, so the run that holds an older
 * lock has probably died.
 */
const STALE_LOCK_MS = 3_600_000;

export function diagnoseTerraformLock(
  { who = 'Somebody', operation, since, program }: TerraformLock,
  now: number,
): Problem<'state-locked'> | undefined {
  if (since === undefined || now - since < STALE_LOCK_MS) return undefined;
  const run = operation === undefined ? '' : ` for ${operation}`;
  return {
    kind: 'state-locked',
    severity: 'warning',
    since,
    cause: `${who} locked this Terraform state${run}. If that run has died, the state stays locked until somebody unlocks it`,
    remedy: [{ text: `if that run has died, run ${program} force-unlock` }],
  };
}
