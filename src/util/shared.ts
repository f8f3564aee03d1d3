/**
 * What all copies of leasehold in this process share: an application and one of its packages may have a copy each, also of
 * different versions. The first copy that asks makes it.
 */
export function sharedByCopies<T extends object>(name: string, make: () => T): T {
  const key = Symbol.for(`leasehold ${name}`);
  const known = Reflect.get(process, key) as T | undefined;
  if (known) return known;
  const made = make();
  Reflect.set(process, key, made);
  return made;
}
