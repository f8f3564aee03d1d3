/** A table that rejects writes without a fencing token. */
export interface FencedTable {
  /** The components of the table's qualified name, such as `['shop', 'prices']`. */
  readonly path: readonly string[];
  /** The name of the lock. The placeholder `{column}` is replaced by that column's value in each row. */
  readonly lock: string;
  readonly column?: string;
}

/** Quotes an SQL identifier or string with `mark`, and escapes `mark` by doubling it. */
export function quoted(name: string, mark: string): string {
  return mark + name.replaceAll(mark, mark + mark) + mark;
}
