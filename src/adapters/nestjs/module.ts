import {
  Logger,
  Module,
  type DynamicModule,
  type FactoryProvider,
  type ModuleMetadata,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { limitOf } from '../../util/duration.ts';
import {
  connect,
  Leasehold,
  LeaseholdError,
  type ConnectOptions,
  type Duration,
  type EventLogger,
} from '../../index.ts';
import { Background } from './background.ts';
import { bindMethods } from './bind-methods.ts';
import { LeaseholdHealthIndicator } from './health.ts';
import { orderHooks, Outermost, OutermostModule } from './outermost.ts';

/**
 * Options of `connect`. `logger` defaults to Nest's logger, without the `debug` level. `releaseOnSignals` defaults to
 * `'unless-handled'`.
 */
export interface LeaseholdModuleOptions extends ConnectOptions {
  /** Whether all modules can inject the client without importing `LeaseholdModule`. The default is `false`. */
  readonly isGlobal?: boolean | undefined;
  /**
   * Whether this process runs `@Scheduled`, `@LeaderOnly` and `@WhileLeading` methods. If `false`, this process runs no
   * jobs and never becomes the leader, but `@Locked` still works. The default is `true`.
   */
  readonly background?: boolean | undefined;
  /**
   * How long the shutdown waits for running jobs and leaders to finish. The other providers close after this wait. The
   * default is 20 s, because Kubernetes kills a Pod after 30 s.
   */
  readonly stopTimeout?: Duration | undefined;
}

type ClientOptions = Omit<LeaseholdModuleOptions, 'isGlobal'>;

export interface LeaseholdModuleAsyncOptions {
  /** The modules that export the providers in `inject`, unless those are global. */
  readonly imports?: NonNullable<ModuleMetadata['imports']> | undefined;
  /** The providers to pass to `useFactory`. */
  readonly inject?: NonNullable<FactoryProvider['inject']> | undefined;
  /** See {@link LeaseholdModuleOptions.isGlobal}. */
  readonly isGlobal?: boolean | undefined;
  /** Returns the options of {@link LeaseholdModuleOptions}, without `isGlobal`. */
  readonly useFactory: (
    /* eslint-disable-next-line @typescript-eslint/no-explicit-any -- the injected providers have no common type */
    ...injected: any[]
  ) => Omit<LeaseholdModuleOptions, 'isGlobal'> | Promise<Omit<LeaseholdModuleOptions, 'isGlobal'>>;
}

/**
 * Connects while the application starts, and provides the client as `Leasehold`. Import this module only once.
 *
 * Call `app.enableShutdownHooks()`. Otherwise a termination signal closes the client while requests are still running.
 * See `docs/guides/nestjs.md`.
 */
/* eslint-disable-next-line @typescript-eslint/no-extraneous-class -- Nest needs a class for a module */
export class LeaseholdModule {
  /** Configures the module with static options. */
  static forRoot({ isGlobal, ...options }: LeaseholdModuleOptions = {}): DynamicModule {
    return LeaseholdModule.forRootAsync({ isGlobal, useFactory: () => options });
  }

  /** Configures the module with options that depend on other providers. */
  static forRootAsync(options: LeaseholdModuleAsyncOptions): DynamicModule {
    const { isGlobal = false, imports = [], inject = [], useFactory } = options;
    const read = async (...injected: unknown[]): Promise<ClientOptions> => useFactory(...injected);
    const given = (...injected: unknown[]): OptionsHolder => {
      const result = read(...injected);
      // Avoid an unhandled rejection. Providers that await the options still get the error.
      result.catch(() => undefined);
      return { options: result };
    };
    return {
      ...buildModule({ provide: OPTIONS, inject, useFactory: given }, connectClient, isGlobal),
      imports: [OutermostModule, ...imports],
    };
  }

  /**
   * Configures the module with an existing client, such as the client of a `TestProcess`. The module is global. It
   * closes the client when the application shuts down.
   */
  static forClient(leasehold: Leasehold): DynamicModule {
    const given = (): OptionsHolder => ({ options: Promise.resolve({}) });
    return {
      ...buildModule({ provide: OPTIONS, useFactory: given }, () => leasehold, true),
      imports: [OutermostModule],
    };
  }
}
Module({})(LeaseholdModule);

/** The result of `useFactory`, wrapped so that Nest does not await it. */
interface OptionsHolder {
  readonly options: Promise<ClientOptions>;
}
const OPTIONS = Symbol('options of LeaseholdModule');

function buildModule(
  given: FactoryProvider<OptionsHolder>,
  client: (given: OptionsHolder) => Leasehold | Promise<Leasehold>,
  isGlobal: boolean,
): DynamicModule {
  return {
    module: LeaseholdModule,
    global: isGlobal,
    providers: [
      given,
      {
        provide: Leasehold,
        inject: [OPTIONS],
        useFactory: async (one: OptionsHolder) => bindMethods(await client(one)),
      },
      {
        provide: Background,
        inject: [Leasehold, OPTIONS, ModulesContainer, Outermost],
        useFactory: runBackground,
      },
      {
        provide: LeaseholdHealthIndicator,
        inject: [Leasehold],
        useFactory: (leasehold: Leasehold) => bindMethods(new LeaseholdHealthIndicator(leasehold)),
      },
    ],
    exports: [Leasehold, Background, LeaseholdHealthIndicator],
  };
}

async function connectClient({ options }: OptionsHolder): Promise<Leasehold> {
  const { background: _isOn, stopTimeout: _stopTimeout, ...others } = await options;
  const { logger = nestLogger(), releaseOnSignals = 'unless-handled' } = others;
  return connect({ ...others, logger, releaseOnSignals });
}

async function runBackground(
  leasehold: Leasehold,
  { options }: OptionsHolder,
  modules: ModulesContainer,
  { tasks }: Outermost,
): Promise<Background> {
  // Use the default options if `useFactory` fails. `useFactory` can fail in a test that replaces the client, because
  // such a test may omit the client's configuration.
  const given = await options.catch((): ClientOptions => ({}));
  const { background: isOn = true, stopTimeout = '20s' } = given;
  if (typeof isOn !== 'boolean') {
    throw new LeaseholdError(
      'INVALID_ARGUMENT',
      `background of LeaseholdModule is ${JSON.stringify(isOn)}: give true or false`,
    );
  }
  const background = new Background(leasehold, modules, {
    isOn,
    stopTimeoutMs: limitOf(stopTimeout, 'stopTimeout'),
  });
  orderHooks(modules, LeaseholdModule);
  tasks.push({
    start: () => background.start(),
    stop: () => background.stop(),
  });
  return bindMethods(background);
}

/**
 * Adapts Nest's logger, and drops `debug` messages. Nest prints all log levels by default, so every use of a lock would
 * otherwise be logged.
 */
function nestLogger(): EventLogger {
  const logger = new Logger('Leasehold');
  return {
    debug: () => undefined,
    info: (_, message) => logger.log(message),
    warn: (_, message) => logger.warn(message),
    error: (_, message) => logger.error(message),
  };
}
