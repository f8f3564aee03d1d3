/**
 * Converts a model type of `@kubernetes/client-node` to the JSON form that the API server sends. Timestamps are
 * strings, because a `Date` would lose the microseconds. An unset timestamp can be null.
 */
export type Wire<T> = T extends Date
  ? string | null
  : T extends readonly (infer Item)[]
    ? readonly Wire<Item>[]
    : T extends object
      ? { [Key in keyof T]: Wire<T[Key]> }
      : T;
