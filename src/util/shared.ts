/**
 * Returns a value that all copies of leasehold in this process share. An application and its dependencies may each have
 * a copy, possibly of different versions. The first copy to call this function creates the value.
 */
export function sharedByCopies<T extends object>(name: string, make: () => T): T {
  const key = Symbol.for(`leasehold ${name}`);
  const known = Reflect.get(process, key) as T | undefined;
  if (known) return known;
  const made = make();
  Reflect.set(process, key, made);
  return made;
}
