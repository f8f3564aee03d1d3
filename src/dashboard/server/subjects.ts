import { unlessThrown, invalid } from '../../util/errors.ts';
import { checkNamespace, leaseName } from '../../protocol/lease-name.ts';
import { kindNamed, type Subject } from '../shared/messages.ts';

/** A lock in a lock server. Its `lease` has both names, without anything that a path or a hash would change. */
export function servedSubject(namespace: string, server: string, lock: string): Subject {
  const lease = [server, lock].map(encodeURIComponent).join('/');
  return { kind: 'served', namespace, name: lock, lease };
}

/** The names in {@link servedSubject}. Undefined if the text has others. */
export function servedNames(lease: string): { server: string; lock: string } | undefined {
  const names = unlessThrown(() => lease.split('/').map(decodeURIComponent)) ?? [];
  const [server, lock] = names;
  return server && lock && names.length === 2 ? { server, lock } : undefined;
}

/**
 * The subject that the words of a path name: kind, namespace and Lease.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function subjectIn([word, namespace = '', lease = '']: readonly string[]): Subject {
  const kind = kindNamed(word);
  checkNamespace(namespace);
  const served = kind === 'served' ? servedNames(lease) : undefined;
  if (served) return servedSubject(namespace, served.server, served.lock);
  // Only the name of a Lease stands for itself, so nothing else gets into a path of the API server.
  if (kind && kind !== 'served' && leaseName(lease).lease === lease)
    return { kind, namespace, name: lease, lease };
  throw invalid('the address has to name a kind and a Lease');
}
