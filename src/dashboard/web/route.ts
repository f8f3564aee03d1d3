import { keyOf, kindNamed, type SubjectId } from '../shared/messages.ts';

/** The part of the address after `#`, which a person can send to others. */
export function hashOf(subject: SubjectId): string {
  return `#/${keyOf(subject)}`;
}

/** Undefined if the page is to show all subjects. */
export function routeOf(hash: string): SubjectId | undefined {
  const [, word, namespace, ...names] = hash.split('/');
  const kind = kindNamed(word);
  // A lock of a lock server has two names.
  const lease = names.slice(0, kind === 'served' ? 2 : 1).join('/');
  if (!kind || !namespace || !lease) return undefined;
  return { kind, namespace, lease };
}
