/**
 * Binds all methods of `instance` to that instance. Nest's `instrument.instanceDecorator` option may replace any
 * provider with a proxy. An unbound method would then fail, because a proxy has no access to private fields.
 */
export function bindMethods<T extends object>(instance: T): T {
  const prototype = Object.getPrototypeOf(instance) as object;
  for (const key of Reflect.ownKeys(prototype)) {
    const method: unknown = Reflect.get(prototype, key);
    if (key === 'constructor' || typeof method !== 'function' || Object.hasOwn(instance, key))
      continue;
    const value = (...args: unknown[]): unknown =>
      Reflect.apply(Reflect.get(prototype, key) as () => unknown, instance, args);
    Object.defineProperty(instance, key, { value, configurable: true, writable: true });
  }
  return instance;
}
