import type { Snapshot } from '../../../inspect/snapshot.ts';
import { visibleName } from '../../../util/invisible-characters.ts';
import { listed } from '../../../util/text.ts';
import type { Finding } from './finding.ts';

/** Finds locks, elections and other objects that were probably meant to be the same one. */
export function checkNames(snapshot: Snapshot): Finding[] {
  const facts = snapshot.withoutInternalLocks(snapshot.facts);
  const groups = Map.groupBy(facts, ({ kind, name }) => `${kind} ${visibleName(name)}`);
  const names = [...groups.values()]
    .map((group) => [...new Set(group.map(({ name }) => name))].sort())
    .filter((group) => group.length > 1);
  if (names.length === 0) return [];
  const texts = names.map((group) => group.map((name) => JSON.stringify(name)).join(' and '));
  return [
    {
      check: 'names',
      level: 'warning',
      message: `these names differ only in invisible characters, so their users do not coordinate with each other: ${listed(texts, 5)}`,
      remedy:
        'use the same name in all programs: a value from a Secret or a file often ends with a line break. Before you rename a job or a counter, see docs/guides/locks.md#names',
      data: { names },
    },
  ];
}
