/**
 * Returns a function that turns these getters and methods of a class into own, bound properties of an instance. A
 * handle is typed by an interface, so `{ ...held }` and `const { release } = held` compile, and must work.
 */
export function ownMembers<T extends object>(
  prototype: T,
  keys: readonly (keyof T)[],
): (instance: T) => void {
  const getters: [keyof T, PropertyDescriptor][] = [];
  const methods: (keyof T)[] = [];
  for (const key of keys) {
    const { get } = (Object.getOwnPropertyDescriptor(prototype, key) ?? {}) as {
      get?: () => unknown;
    };
    // V8 takes three times as long to define a property from a spread copy of the original descriptor.
    if (get) getters.push([key, { get, enumerable: true, configurable: true }]);
    else methods.push(key);
  }
  return (instance) => {
    for (const [key, descriptor] of getters) Object.defineProperty(instance, key, descriptor);
    for (const key of methods) {
      const method = prototype[key] as (...args: unknown[]) => unknown;
      // Some versions of V8 reject the result of `bind()` as the dispose method of `await using`.
      instance[key] = ((...args: unknown[]) => method.apply(instance, args)) as T[keyof T];
    }
  };
}
