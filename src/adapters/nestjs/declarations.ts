import { Inject } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { LeaseholdError, type ElectionOptions, type JobOptions } from '../../index.ts';

interface JobDeclaration {
  readonly kind: 'job';
  readonly name: string;
  readonly options: JobOptions;
}

interface ElectionDeclaration {
  readonly kind: 'election';
  readonly name: string;
  readonly options: ElectionOptions | undefined;
}

interface LeaderDeclaration extends Omit<ElectionDeclaration, 'kind'> {
  readonly kind: 'leader';
}

/** The job or election that a decorated method needs while the application runs. */
type Declaration = JobDeclaration | ElectionDeclaration | LeaderDeclaration;

/** A method with `@Scheduled`. The job calls `instance[key]` each time it is due. */
export interface JobMethod extends JobDeclaration {
  readonly instance: object;
  readonly key: string | symbol;
  /** The elections of `@LeaderOnly` on the same method. */
  readonly elections: readonly string[];
}

/** A method with `@WhileLeading`, which runs in each term of the election `name`. */
export interface LeaderMethod extends LeaderDeclaration {
  readonly instance: object;
  readonly key: string | symbol;
}

/** A job or election to run in the background. */
export type BackgroundTask = JobMethod | LeaderMethod | ElectionDeclaration;

type ModuleOf<Container> = Container extends Map<string, infer Module> ? Module : never;
type Wrapper =
  ModuleOf<ModulesContainer>['providers'] extends Map<unknown, infer One> ? One : never;

/**
 * The key of a property whose setter detects new instances. Nest injects this property into every instance that has a
 * decorated method. Nest therefore calls the setter whenever it creates such an instance.
 */
const CREATED = Symbol('created');

/**
 * The jobs and elections that decorators have declared, keyed by prototype and method name. The method's function is
 * not a stable key, because another decorator may replace the function.
 */
const declared = new WeakMap<object, Map<string | symbol, Declaration[]>>();
/** For each application, the callback to call with every new instance that has a decorated method. */
const observers = new WeakMap<ModulesContainer, (instance: object) => void>();

export function addDeclaration(
  prototype: object,
  key: string | symbol,
  declaration: Declaration,
): void {
  let methods = declared.get(prototype);
  if (!methods) {
    methods = new Map();
    declared.set(prototype, methods);
    Inject(ModulesContainer)(prototype, CREATED);
    Object.defineProperty(prototype, CREATED, {
      set(this: object, modules: ModulesContainer) {
        observers.get(modules)?.(this);
      },
    });
  }
  methods.getOrInsert(key, []).push(declaration);
}

/** Calls `callback` with each instance that Nest creates from now on, if its class has a decorated method. */
export function observeInstances(
  modules: ModulesContainer,
  callback: (instance: object) => void,
): void {
  observers.set(modules, callback);
}

/** Collects the jobs and elections that the decorators in an application declare, without duplicates. */
export class Declarations {
  readonly #modules: ModulesContainer;
  readonly #jobs = new Map<string, JobMethod>();
  readonly #leaders: LeaderMethod[] = [];
  readonly #prototypes = new WeakSet();

  constructor(modules: ModulesContainer) {
    this.#modules = modules;
  }

  /**
   * Returns the jobs and elections of all providers, controllers, guards and so on.
   *
   * @throws LeaseholdError `INVALID_ARGUMENT` if two jobs have the same name, or the provider of a method that the
   *   module calls is not a singleton
   */
  all(): readonly BackgroundTask[] {
    const all = this.#wrappers().flatMap((wrapper) => {
      const instance = singletonOf(wrapper);
      const prototype: unknown = instance ? prototypeOf(instance) : wrapper.metatype?.prototype;
      return [...this.#collect(wrapper.name, prototype, instance)];
    });
    // Several modules can provide the same class, so keep only one copy of each job.
    return all.filter((one) => one.kind !== 'job' || this.#jobs.get(one.name) === one);
  }

  /**
   * Returns the jobs and elections that the class of `instance` declares. Returns an empty array if the class is
   * already known. A new class can come from a lazily loaded module.
   *
   * @throws LeaseholdError in the same cases as {@link Declarations.all}
   */
  ofNewInstance(instance: object): readonly BackgroundTask[] {
    const prototype = prototypeOf(instance);
    if (this.#prototypes.has(prototype)) return [];
    const isSingleton = this.#wrappers().some((wrapper) => singletonOf(wrapper) === instance);
    return [
      ...this.#collect(instance.constructor.name, prototype, isSingleton ? instance : undefined),
    ];
  }

  /** Returns the names of the collected classes with `@WhileLeading` that have several instances under one token. */
  duplicateLeaders(): ReadonlySet<string> {
    const leaders = new Set(this.#leaders.map(({ instance }) => instance));
    const provided = this.#wrappers().flatMap((wrapper) => {
      const instance = wrapper.isAlias ? undefined : singletonOf(wrapper);
      return instance && leaders.has(instance) ? [{ token: wrapper.token, instance }] : [];
    });
    const duplicates = provided.filter((one) =>
      provided.some(
        ({ token, instance }) =>
          token === one.token &&
          instance !== one.instance &&
          prototypeOf(instance) === prototypeOf(one.instance),
      ),
    );
    return new Set(duplicates.map(({ instance }) => instance.constructor.name));
  }

  #wrappers(): readonly Wrapper[] {
    return [...this.#modules.values()].flatMap((module) => [
      ...module.providers.values(),
      ...module.controllers.values(),
      // In Nest, `injectables` are guards, pipes, interceptors and filters.
      ...module.injectables.values(),
      ...module.middlewares.values(),
    ]);
  }

  *#collect(
    className: unknown,
    prototype: unknown,
    instance: object | undefined,
  ): Generator<BackgroundTask> {
    if (typeof prototype === 'object' && prototype) this.#prototypes.add(prototype);
    const declarations = [...declarationsOf(prototype)];
    for (const [key, declaration] of declarations) {
      if (declaration.kind === 'election') {
        yield declaration;
        continue;
      }
      const where = `${String(className)}.${String(key)}`;
      if (declaration.kind === 'leader') {
        yield* this.#newLeaderMethod(declaration, instance, key, where);
        continue;
      }
      const { name } = declaration;
      const invalidJob = (why: string): LeaseholdError =>
        new LeaseholdError('INVALID_ARGUMENT', `@Scheduled('${name}') of ${where}: ${why}`);
      if (!instance)
        throw invalidJob(
          'a request-scoped or transient provider has no single instance to run the job on; use the default scope',
        );
      const known = this.#jobs.get(name);
      const isSame = known?.key === key && prototypeOf(known.instance) === prototype;
      if (known && !isSame) {
        throw invalidJob('another method has the same job name, and only one of them would run');
      }
      const elections = declarations
        .filter(([method, { kind }]) => method === key && kind === 'election')
        .map(([, election]) => election.name);
      const job = { ...declaration, instance, key, elections };
      this.#jobs.set(name, job);
      yield job;
    }
  }

  /** Yields nothing for a known instance, which `useExisting` provides under several tokens. */
  *#newLeaderMethod(
    declaration: LeaderDeclaration,
    instance: object | undefined,
    key: string | symbol,
    where: string,
  ): Generator<LeaderMethod> {
    const { name } = declaration;
    if (!instance) {
      throw new LeaseholdError(
        'INVALID_ARGUMENT',
        `@WhileLeading('${name}') of ${where}: a request-scoped or transient provider has no single instance to call the method on; use the default scope`,
      );
    }
    if (
      this.#leaders.some((one) => one.instance === instance && one.key === key && one.name === name)
    )
      return;
    const method = { ...declaration, instance, key };
    this.#leaders.push(method);
    yield method;
  }
}

function prototypeOf(instance: object): object {
  return Object.getPrototypeOf(instance) as object;
}

/** Returns the provider's singleton instance, or undefined if the provider is request-scoped or transient. */
function singletonOf(wrapper: Wrapper): object | undefined {
  if (wrapper.isTransient || !wrapper.isDependencyTreeStatic()) return undefined;
  const instance: unknown = wrapper.instance;
  return typeof instance === 'object' && instance !== null ? instance : undefined;
}

/** Yields the declarations of a class and its base classes, except those of overridden methods. */
function* declarationsOf(prototype: unknown): Generator<readonly [string | symbol, Declaration]> {
  const seen = new Set<string | symbol>();
  for (let one = prototype; typeof one === 'object' && one; one = Object.getPrototypeOf(one)) {
    for (const [key, declarations] of declared.get(one) ?? []) {
      if (seen.has(key)) continue;
      for (const declaration of declarations) yield [key, declaration];
    }
    for (const key of Reflect.ownKeys(one)) seen.add(key);
  }
}
