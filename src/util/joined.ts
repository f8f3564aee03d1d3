/** Returns both lists as one, which may be `inner` itself. A spread would reserve room for 16 further items. */
export function joined<T>(outer: readonly T[], inner: readonly T[]): readonly T[] {
  return outer.length === 0 ? inner : [...outer, ...inner];
}
