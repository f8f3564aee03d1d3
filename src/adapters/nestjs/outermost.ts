import { Module, type OnApplicationBootstrap, type OnModuleDestroy } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { LeaseholdError } from '../../index.ts';

/** Work that may only run while all providers of the application are available. */
interface Work {
  readonly start: () => void;
  readonly stop: () => Promise<void>;
}

/** Starts background work after all other providers have started. Stops that work before any provider closes. */
export class Outermost implements OnApplicationBootstrap, OnModuleDestroy {
  readonly tasks: Work[] = [];

  onApplicationBootstrap(): void {
    if (this.tasks.length > 1) {
      // The module must be imported only once, because each import creates its own client. With two clients, one could
      // win an election while the `@LeaderOnly` methods check the second client. Those methods would then never run.
      throw new LeaseholdError(
        'INVALID_ARGUMENT',
        'LeaseholdModule is imported twice: import it once, with isGlobal: true',
      );
    }
    for (const work of this.tasks) work.start();
  }

  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.tasks.map((work) => work.stop()));
  }
}

/* eslint-disable-next-line @typescript-eslint/no-extraneous-class -- Nest needs a class for a module */
export class OutermostModule {}
Module({ providers: [Outermost], exports: [Outermost] })(OutermostModule);

/**
 * Orders Nest's lifecycle hooks. {@link Outermost} starts last and stops first. The module `innermost` shuts down last.
 *
 * The function sets this order by overwriting the `distance` of these modules from the root module. Nest calls startup
 * hooks in order of decreasing distance, and shutdown hooks in the reverse order.
 */
export function orderHooks(modules: ModulesContainer, innermost: object): void {
  try {
    modules.values();
  } catch (cause) {
    throw new LeaseholdError(
      'INVALID_ARGUMENT',
      'LeaseholdModule cannot list the modules of Nest, because your instrument.instanceDecorator has wrapped the ModulesContainer, a Map, in a proxy: change that function to return every Map unwrapped',
      { cause },
    );
  }
  for (const module of modules.values()) {
    if (module.metatype === OutermostModule) place(module, -Infinity);
    if (module.metatype === innermost) place(module, Infinity);
  }
}

/** Nest 12.8 and later sort by `hooksPriority` first, and assign it later to global modules and to what they inject. */
function place(module: { distance: number }, rank: number): void {
  module.distance = rank;
  Object.defineProperty(module, 'hooksPriority', {
    configurable: true,
    get: () => rank,
    set: () => undefined,
  });
}
