/** The program for the table of rules, for Node's entry points: see test/clients/README.md. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Nest from '../../../src/adapters/nestjs/index.ts';
import type * as Redlock from '../../../src/adapters/redlock/index.ts';
import type * as Library from '../../../src/index.ts';

type Protection = Pick<Library.Held, 'signal'> & { readonly fence?: bigint };
type Body = (protection: Protection) => Promise<void>;
/** Runs the body once under a lock, permit, term or run. */
type Protect = (body: Body) => Promise<unknown>;

const FOREVER_MS = 3_600_000;
const [cli = '', entryPoint = '', kind = '', name = '', work = ''] = process.argv.slice(2);
const options = {
  ...(work === 'time-out' && { timeout: '3s' as const }),
  ...(work === 'overrun' && { atMost: '5s' as const }),
};
const schedule = { every: '1s', atMost: options.atMost ?? '1h' } as const;

/** The rules are about work that a shutdown stops, and not about short work that finishes. */
const STOP_AT_ONCE = { finishWithin: 0 };

const { connect, untilAborted } = await load<typeof Library>();

/** Imports a module from beside the CLI that the tests run, because the build starts much faster than the sources. */
function load<T>(adapter?: 'nestjs' | 'redlock'): Promise<T> {
  const folder = adapter && extname(cli) === '.ts' ? `adapters/${adapter}` : (adapter ?? '.');
  const url = new URL(`../${folder}/index${extname(cli)}`, pathToFileURL(cli));
  return import(url.href) as Promise<T>;
}

function lockOf(backend: Pick<Library.Leasehold, 'lock' | 'semaphore'>) {
  return kind === 'permit' ? backend.semaphore(name, { permits: 1 }) : backend.lock(name);
}

async function library(): Promise<Protect> {
  const client = await connect({ releaseOnSignals: true, ...STOP_AT_ONCE });
  if (entryPoint === 'redlock') {
    const adapter = await load<typeof Redlock>('redlock');
    const redlock = new adapter.Redlock(client, { retryCount: work === 'time-out' ? 10 : -1 });
    return (body) => redlock.using([name], 5_000, (signal) => body({ signal }));
  }
  const lock = lockOf(entryPoint === 'server' ? client.server('orders') : client);
  if (entryPoint === 'acquire') {
    return async (body) => {
      await using held = await (kind === 'term'
        ? client.election(name).acquire()
        : lock.acquire(options));
      await body(held);
    };
  }
  if (kind === 'term') return (body) => client.election(name).run(body);
  if (kind === 'run') return (body) => client.job(name, schedule).run(body);
  return (body) => lock.run(body, options);
}

async function nest(): Promise<Protect> {
  await import('reflect-metadata');
  // Nest requires its own modules, which fails while a parallel import of them is pending.
  const { Module } = await import('@nestjs/common');
  const { NestFactory } = await import('@nestjs/core');
  const adapter = await load<typeof Nest>('nestjs');
  class Worker {
    work(): Promise<void> {
      return body(adapter.currentHold());
    }
  }
  // Node runs this file without a compiler, so the decorators are applied by calls.
  const decorators = {
    lock: () => adapter.Locked(name, options),
    term: () => adapter.WhileLeading(name),
    run: () => adapter.Scheduled(name, schedule),
  };
  const decorator = decorators[kind as keyof typeof decorators]() as MethodDecorator;
  const method = Object.getOwnPropertyDescriptor(Worker.prototype, 'work');
  const decorated = Reflect.decorate([decorator], Worker.prototype, 'work', method);
  Object.defineProperty(Worker.prototype, 'work', decorated);
  Module({ imports: [adapter.LeaseholdModule.forRoot(STOP_AT_ONCE)], providers: [Worker] })(Worker);
  const app = await NestFactory.createApplicationContext(Worker);
  app.enableShutdownHooks();
  return () => (kind === 'lock' ? app.get(Worker).work() : sleep(FOREVER_MS));
}

async function body({ signal, fence = 0n }: Protection): Promise<void> {
  console.log(`started ${process.pid} ${fence}`);
  if (work === 'return') return;
  if (work === 'fail') throw new Error('the password is hunter2');
  if (work === 'nest') await protect(body);
  if (work === 'ignore' || work === 'overrun') await sleep(FOREVER_MS);
  await untilAborted(signal);
  console.log('told');
  if (work === 'linger') await once(process.stdin, 'data');
  signal.throwIfAborted();
}

async function usePermits(): Promise<void> {
  for (let call = 0; call < 10; call += 1) await protect(body).catch(() => undefined);
}

const protect = await (entryPoint === 'nest' ? nest() : library());
if (kind === 'permit') await Promise.all([usePermits(), usePermits(), usePermits()]);
else await protect(body).catch(console.error);
// A server outlives the call.
await sleep(FOREVER_MS);
