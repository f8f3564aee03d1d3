/**
 * A model of `@kubernetes/client-node` as the API server sends it in JSON. Timestamps are strings, because a `Date`
 * would lose the microseconds of a Lease, and an unset timestamp can be null.
 */
export type Wire<T> = T extends Date
  ? string | null
  : T extends readonly (infer Item)[]
    ? readonly Wire<Item>[]
    : T extends object
      ? { [Key in keyof T]: Wire<T[Key]> }
      : T;
