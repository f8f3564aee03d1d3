/** An operation of a JSON patch (RFC 6902). A `test` for `null` passes if the path does not exist. */
export type PatchOperation =
  | { readonly op: 'test' | 'add'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string };

export function test(path: string, value: unknown): PatchOperation {
  return { op: 'test', path, value: value ?? null };
}

export function set(path: string, value: unknown): PatchOperation {
  return value === undefined ? { op: 'remove', path } : { op: 'add', path, value };
}

/** Returns the JSON pointer of an annotation. Its key cannot contain `~`, so only `/` is escaped. */
export function annotationPath(key: string): string {
  return `/metadata/annotations/${key.replace('/', '~1')}`;
}
