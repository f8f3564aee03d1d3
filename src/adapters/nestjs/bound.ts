/**
 * Binds an object's methods to the object, so that they also work when called through a proxy, which has no access to
 * private fields. Nest's `instrument.instanceDecorator` option may replace any provider with a proxy.
 */
export function bound<T extends object>(one: T): T {
  const prototype = Object.getPrototypeOf(one) as object;
  for (const key of Reflect.ownKeys(prototype)) {
    const method: unknown = Reflect.get(prototype, key);
    if (key === 'constructor' || typeof method !== 'function' || Object.hasOwn(one, key)) continue;
    const value = (...words: unknown[]): unknown =>
      Reflect.apply(Reflect.get(prototype, key) as () => unknown, one, words);
    Object.defineProperty(one, key, { value, configurable: true, writable: true });
  }
  return one;
}
