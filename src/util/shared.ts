/**
 * Returns a value that is shared by all copies of the leasehold package in this process. An application and its
 * dependencies may each load their own copy, possibly in different versions. The first call with a given `name` creates
 * the value.
 */
export function sharedByCopies<T extends object>(name: string, make: () => T): T {
  const key = Symbol.for(`leasehold ${name}`);
  const known = Reflect.get(process, key) as T | undefined;
  if (known) return known;
  const made = make();
  Reflect.set(process, key, made);
  return made;
}
