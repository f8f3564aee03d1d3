import type { Entry } from './entry.ts';
import { annotationPath, set, test, type PatchOperation } from './json-patch.ts';
import { HOLDER_PREFIX } from './record.ts';

/**
 * Returns a JSON patch that replaces the text of a holder's entry, and does not conflict with writes of other entries.
 * The patch tests the old text, so a late one neither restores a released entry nor undoes a later change.
 */
export function entryPatch(
  uid: string,
  holder: Entry,
  text: string,
  now: string,
): readonly PatchOperation[] {
  const path = annotationPath(HOLDER_PREFIX + holder.id);
  return [
    test('/metadata/uid', uid),
    test(path, holder.text),
    set(path, text),
    set('/spec/renewTime', now),
  ];
}
