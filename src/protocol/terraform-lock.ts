import { unlessThrown } from '../util/errors.ts';
import type { Lease } from './lease.ts';

/** A state lock of Terraform or OpenTofu. It has no TTL: if the run dies, the state must be unlocked by hand. */
export interface TerraformLock {
  /** The lock id that `force-unlock` requires. */
  readonly id: string;
  readonly program: 'terraform' | 'tofu';
  /** Who started the Terraform run, as `user@host`. */
  readonly who: string | undefined;
  /** The Terraform operation that holds the lock, such as `apply`. */
  readonly operation: string | undefined;
  readonly version: string | undefined;
  readonly workspace: string | undefined;
  /** When the lock was taken, as Unix time in ms by the clock of the machine that runs Terraform. */
  readonly since: number | undefined;
}

const INFO_ANNOTATION = 'app.terraform.io/lock-info';
const STATE_LABEL = 'tfstate';
const WORKSPACE_LABEL = 'tfstateWorkspace';
const LEASE_PREFIX = 'lock-';

/** Returns undefined if the Lease is not a Terraform state lock, or the state is not locked. */
export function terraformLock(lease: Lease): TerraformLock | undefined {
  const { labels = {}, annotations = {} } = lease.metadata;
  const info = annotations[INFO_ANNOTATION];
  const id = lease.spec?.holderIdentity;
  if (!id || (info === undefined && labels[STATE_LABEL] !== 'true')) return undefined;
  const fields = parsed(info);
  const text = (key: string): string | undefined => {
    const value = fields[key];
    return typeof value === 'string' && value !== '' ? value : undefined;
  };
  const since = Date.parse(text('Created') ?? '');
  return {
    id,
    program: programOf(lease),
    who: text('Who'),
    operation: text('Operation')
      ?.replace(/^OperationType/, '')
      .toLowerCase(),
    version: text('Version'),
    workspace: labels[WORKSPACE_LABEL],
    since: Number.isNaN(since) ? undefined : since,
  };
}

/** Returns the name of the Terraform state that a Lease locks. The Secret that stores the state has the same name. */
export function stateNameOf(lease: string): string {
  return lease.startsWith(LEASE_PREFIX) ? lease.slice(LEASE_PREFIX.length) : lease;
}

/**
 * Returns whether Terraform or OpenTofu took the lock. Both write the same labels, so this checks the field manager of
 * `holderIdentity`.
 */
function programOf({ metadata }: Lease): TerraformLock['program'] {
  const writer = metadata.managedFields?.find(({ fieldsV1 }) => {
    const spec = fieldsV1?.['f:spec'];
    return typeof spec === 'object' && spec !== null && 'f:holderIdentity' in spec;
  });
  return /tofu/i.test(writer?.manager ?? '') ? 'tofu' : 'terraform';
}

/** Returns an empty object if the lock info is malformed. */
function parsed(info: string | undefined): Readonly<Record<string, unknown>> {
  const value = unlessThrown((): unknown => JSON.parse(info ?? ''));
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}
