import { unlessThrown, invalid } from '../../util/errors.ts';
import { checkNamespace, leaseName } from '../../protocol/lease-name.ts';
import { kindNamed, type Subject } from '../shared/messages.ts';

/**
 * Builds the dashboard's identifier for a lock on a lock server. Such a lock has no Lease, so the `lease` field is set
 * to `SERVER/LOCK`, with both names URL-encoded.
 */
export function servedSubject(namespace: string, server: string, lock: string): Subject {
  const lease = [server, lock].map(encodeURIComponent).join('/');
  return { kind: 'served', namespace, name: lock, lease };
}

/**
 * Splits a `SERVER/LOCK` identifier from {@link servedSubject} into its two names. Returns undefined if it has another
 * format.
 */
export function servedNames(lease: string): { server: string; lock: string } | undefined {
  const names = unlessThrown(() => lease.split('/').map(decodeURIComponent)) ?? [];
  const [server, lock] = names;
  return server && lock && names.length === 2 ? { server, lock } : undefined;
}

/**
 * Parses the URL path segments that identify an object: its kind, namespace and name.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function parseSubject([word, namespace = '', lease = '']: readonly string[]): Subject {
  const kind = kindNamed(word);
  checkNamespace(namespace);
  const served = kind === 'served' ? servedNames(lease) : undefined;
  if (served) return servedSubject(namespace, served.server, served.lock);
  if (!kind || kind === 'served') throw invalid('the URL must contain a valid kind and name');
  // People also type the name that applications use. `leaseName()` makes any name safe for a path of the API server.
  const name = unlessThrown(() => decodeURIComponent(lease)) ?? lease;
  return { kind, namespace, name, lease: leaseName(name).lease };
}
