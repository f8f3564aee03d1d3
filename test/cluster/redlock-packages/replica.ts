/**
 * One replica of an application that locks through a package from npm. Its arguments are the directory of the package
 * set, the application, the port of Redis, and the store of its locks: `redis`, or `leasehold` with a `KUBECONFIG`.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createRequire, registerHooks } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Settings } from '../../../src/adapters/redlock/index.ts';

type Class<T = object> = new (...args: unknown[]) => T;
type Decorator = (...args: unknown[]) => PropertyDescriptor | undefined;
type Locked = (key: string, work: () => Promise<void>) => Promise<void>;

const [packages = '', application = '', redisPort, store] = process.argv.slice(2);
const load = createRequire(join(packages, 'package.json'));

/** Makes the two changes of `docs/guides/migrate.md` in all packages: the import, and the argument of the constructor. */
async function moveToLeasehold(): Promise<void> {
  const { connect } = await import('../../../src/index.ts');
  const adapter = await import('../../../src/adapters/redlock/index.ts');
  const client = await connect({ releaseOnSignals: true });
  class Redlock extends adapter.Redlock {
    constructor(_: unknown, settings?: Settings) {
      super(client, settings);
    }
  }
  Object.assign(globalThis, { moved: { ...adapter, Redlock, default: Redlock, __esModule: true } });
  const names = 'Redlock, Lock, ExecutionError, ResourceLockedError';
  const modules = new Map([
    ['file:///moved.cjs', { format: 'commonjs', source: 'module.exports = moved' }],
    [
      'file:///moved.mjs',
      { format: 'module', source: `export const { ${names} } = moved; export default Redlock` },
    ],
  ]);
  registerHooks({
    resolve(specifier, context, next) {
      if (!/^(@sesamecare-oss\/)?redlock$/.test(specifier)) return next(specifier, context);
      const extension = context.conditions.includes('require') ? 'cjs' : 'mjs';
      console.log('uses leasehold');
      return { url: `file:///moved.${extension}`, shortCircuit: true };
    },
    load(url, context, next) {
      const module = modules.get(url);
      return module ? { ...module, shortCircuit: true } : next(url, context);
    },
  });
}

function newRedis(): object {
  const Redis = load('ioredis') as Class<NodeJS.EventEmitter>;
  return new Redis(Number(redisPort), '127.0.0.1').on('error', () => undefined);
}

/** A request for `/early-1` holds its lock until SIGTERM. One for `/late-1` takes its lock after SIGTERM. */
async function respond({ url = '' }: IncomingMessage, response: ServerResponse, locked: Locked) {
  const untilTerminated = () =>
    new Promise((resolve) => process.once('SIGTERM', resolve)).then(() => sleep(500));
  const key = url.slice(1);
  try {
    if (key.startsWith('late')) {
      console.log(`received ${key}`);
      await untilTerminated();
    }
    await locked(key, async () => {
      console.log(`holds ${key}`);
      if (key.startsWith('early') || process.env.HANGS === key) await untilTerminated();
    });
    response.end('done');
  } catch (error) {
    response.end(String(error));
  }
}

async function nestRedlock(): Promise<number> {
  load('reflect-metadata');
  const { Module } = load('@nestjs/common') as { Module: (options: object) => Decorator };
  const { NestFactory } = load('@nestjs/core') as {
    NestFactory: { create(module: Class, options: object): Promise<NestApplication> };
  };
  const { Redlock, RedlockModule } = load('@anchan828/nest-redlock') as {
    Redlock: (key: (target: unknown, key: string) => string) => Decorator;
    RedlockModule: { register(options: object): object };
  };
  class Service {
    locked(_key: string, work: () => Promise<void>): Promise<void> {
      return work();
    }
  }
  const { prototype } = Service;
  const method = Object.getOwnPropertyDescriptor(prototype, 'locked') ?? {};
  const decorated = Redlock((_, key) => key)(prototype, 'locked', method);
  Object.defineProperty(prototype, 'locked', decorated ?? method);
  class App extends Object {}
  Module({ imports: [RedlockModule.register({ clients: [newRedis()] })], providers: [Service] })(
    App,
  );
  const app = await NestFactory.create(App, { logger: ['error'] });
  app.use((request, response) => {
    void respond(request, response, (key, work) => app.get(Service).locked(key, work));
  });
  app.enableShutdownHooks();
  return portOf(await app.listen(0, '127.0.0.1'));
}

interface NestApplication {
  use(handler: (request: IncomingMessage, response: ServerResponse) => void): void;
  get<T>(type: new () => T): T;
  enableShutdownHooks(): void;
  listen(port: number, host: string): Promise<Server>;
}

async function directus(): Promise<number> {
  const { createKv } = load('@directus/memory') as {
    createKv: (options: object) => { usingLock: Locked };
  };
  const kv = createKv({ type: 'redis', namespace: 'app', redis: newRedis() });
  const server = createServer((request, response) => {
    void respond(request, response, (key, work) => kv.usingLock(key, work));
  });
  process.on('SIGTERM', () => server.close(() => process.exit()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return portOf(server);
}

async function hocuspocus(): Promise<number> {
  const { Server } = load('@hocuspocus/server') as {
    Server: Class<{ httpServer: Server; listen(): Promise<unknown> }>;
  };
  const { Redis } = load('@hocuspocus/extension-redis') as { Redis: Class };
  const server = new Server({
    port: 0,
    address: '127.0.0.1',
    quiet: true,
    extensions: [new Redis({ createClient: newRedis })],
    async onStoreDocument({
      document,
    }: {
      document: { getText(name: string): { length: number } };
    }) {
      console.log('stores');
      if (process.env.HANGS) await new Promise((resolve) => process.once('SIGTERM', resolve));
      console.log(`stored ${document.getText('text').length}`);
    },
  });
  await server.listen();
  return portOf(server.httpServer);
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

const start = { 'nest-redlock': nestRedlock, directus, hocuspocus }[application];
if (!start) throw new Error(`there is no application ${application}`);
process.setMaxListeners(0);
if (store === 'leasehold') await moveToLeasehold();
console.log(`listens on ${await start()}`);
