import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Invariant } from '../invariants/violation.ts';

/** Line breaks and indentation of `find` do not matter. */
interface Edit {
  /** The code to replace. It must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** A change that removes one safety rule from the code. */
export interface Mutant extends Edit {
  readonly name: string;
  /** A quote from the protocol page; ` / ` marks an omission. */
  readonly rule: string;
  /** What goes wrong without the rule. */
  readonly without: string;
  readonly file: string;
  /** Further edits, in the same file unless they specify another. */
  readonly also?: readonly (Edit & { readonly file?: string })[];
  readonly shownBy: Evidence;
}

/** The mutants of one part of the protocol, by name. */
export type Rules = Readonly<Record<string, Omit<Mutant, 'name'>>>;

/** What must fail without the rule. */
export type Evidence =
  | {
      /** The name of a simulator scenario. */
      readonly scenario: string;
      /** The first and last seed to run; at least one must fail. */
      readonly seeds: readonly [number, number];
      /** One of these invariants must be broken; any one by default. */
      readonly breaks?: readonly Invariant[];
    }
  /** The path of a test file. */
  | { readonly test: string };

/** Returns the mutated files, and the reasons why the mutant does not apply to the code in this directory, if any. */
export function mutate(
  mutant: Mutant,
  directory: string,
): { readonly files: ReadonlyMap<string, string>; readonly problems: readonly string[] } {
  const files = new Map<string, string>();
  const problems: string[] = [];
  for (const { file = mutant.file, find, replace } of [mutant, ...(mutant.also ?? [])]) {
    const path = join(directory, file);
    const code = files.get(file) ?? (existsSync(path) ? readFileSync(path, 'utf8') : '');
    const pattern = find
      .trim()
      .replaceAll(/[^\w\s]/g, '\\$&')
      .replaceAll(/\s+/g, '\\s+');
    const parts = code.split(new RegExp(pattern));
    files.set(file, parts.join(replace));
    if (parts.length !== 2) {
      const count = String(parts.length - 1);
      problems.push(`${file} must have this once, not ${count} times: ${find.trim()}`);
    }
  }
  return { files, problems };
}
