/** A table that refuses writes without a fencing token. */
export interface FencedTable {
  /** Its name, after those of the schema that it is in, if they were given. */
  readonly path: readonly string[];
  /** The name of the lock. `{column}` in it stands for the value in each row. */
  readonly lock: string;
  readonly column?: string;
}

/** The name between these quotes, in SQL. */
export function quoted(name: string, mark: string): string {
  return mark + name.replaceAll(mark, mark + mark) + mark;
}
