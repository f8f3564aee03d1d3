import { keyOf, kindNamed, type SubjectId } from '../shared/messages.ts';

/** Returns the URL fragment of an object's detail page. Users can share such links. */
export function hashOf(subject: SubjectId): string {
  return `#/${keyOf(subject)}`;
}

/** Parses a URL fragment. Undefined for the start page. */
export function routeOf(hash: string): SubjectId | undefined {
  const [, word, namespace, ...names] = hash.split('/');
  const kind = kindNamed(word);
  // A lock on a lock server takes two path segments, and a name that somebody has typed may take more.
  const lease = names.filter(Boolean).join('/');
  if (!kind || !namespace || !lease) return undefined;
  return { kind, namespace, lease };
}
