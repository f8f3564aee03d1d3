import { CONNECT } from '../client/signatures.ts';
import {
  hasMethod,
  VALUE,
  type OptionTypes,
  type Positional,
  type Signature,
} from '../util/arguments.ts';
import { isObject } from '../util/json-fields.ts';
import type { ApiServerOptions } from './api-server/api-server.ts';
import type { InterruptionKind } from './api-server/listener.ts';
import type { LockPlace, Place, TestClusterOptions } from './test-cluster.ts';
import type { SleepOptions, TestProcessOptions } from './test-process.ts';

/** The signatures of `leasehold/testing`. `util/arguments.ts` has the rules. */

const NAME: Positional = { expected: 'a name', accepts: (name) => typeof name === 'string' };
const PROCESS: OptionTypes<TestProcessOptions> = {
  ttl: true,
  crashDelay: true,
  namespace: 'string',
  onEvent: 'function',
  exitOnStuckWork: true,
};
const PLACE: OptionTypes<Place> = { namespace: 'string' };
const LOCK_PLACE: OptionTypes<LockPlace> = { ...PLACE, server: 'string' };
const INTERRUPTIONS: Readonly<Record<InterruptionKind, true>> = { stall: true, reset: true };

export const NEW_CLUSTER: Signature = {
  options: { initialResourceVersion: true } satisfies OptionTypes<TestClusterOptions>,
  usage: 'new TestCluster({ initialResourceVersion })',
};

export const CLUSTER_METHODS = {
  process: {
    ...named('process(name, { ttl })', PROCESS),
    usageWithWork: 'work(cluster.process(name).leasehold)',
  },
  server: named('server(service, { name })', { ...PROCESS, name: 'string' }),
  advance: { positional: [VALUE], usage: "await advance('20s')" },
  settled: {
    positional: [{ expected: 'a promise', accepts: (value) => hasMethod(value, 'then') }],
    usage: 'settled(lock.acquire())',
  },
  holders: named('holders(name, { namespace, server })', LOCK_PLACE),
  waiters: named('waiters(name, { namespace, server })', LOCK_PLACE),
  leader: named('leader(name, { namespace })', PLACE),
} satisfies Record<string, Signature>;

/** The empty lists make these methods reject any argument, such as a duration. */
export const PROCESS_METHODS = {
  sleep: {
    positional: [VALUE],
    options: { signal: 'signal' } satisfies OptionTypes<SleepOptions>,
    usage: "await sleep('20s', { signal })",
  },
  pause: { positional: [], usage: 'pause(), and later resume()', isSync: true },
  disconnect: { positional: [], usage: 'disconnect(), and later reconnect()', isSync: true },
} satisfies Record<string, Signature>;

export const CONNECT_TO_SERVER: Signature = {
  ...CONNECT,
  positional: [
    { expected: 'an ApiServer', accepts: (server) => isObject(server) && 'url' in server },
  ],
  usage: 'connectToServer(await ApiServer.start(), { namespace })',
  usageWithWork: 'work(await connectToServer(server))',
};

export const START_SERVER: Signature = {
  options: {
    port: true,
    state: true,
    initialResourceVersion: true,
    clock: true,
    random: 'function',
    history: true,
    lockServers: 'boolean',
    onServed: 'function',
  } satisfies OptionTypes<ApiServerOptions>,
  usage: 'await ApiServer.start({ port })',
};

export const API_SERVER_METHODS = {
  token: {
    positional: [
      {
        expected: 'a user or a Pod',
        accepts: (subject) =>
          isObject(subject) && (typeof subject.user === 'string' || isObject(subject.pod)),
      },
    ],
    usage: 'token({ user }) or token({ pod: { namespace, name } })',
    isSync: true,
  },
  kubeconfig: {
    options: { token: 'string', namespace: 'string' },
    usage: 'kubeconfig({ token, namespace })',
    isSync: true,
  },
  compact: { positional: [VALUE], usage: 'compact(resourceVersion)', isSync: true },
  interrupt: {
    positional: [
      {
        expected: 'options with a known kind',
        accepts: (options) =>
          isObject(options) && Object.hasOwn(INTERRUPTIONS, String(options.kind)),
      },
    ],
    usage: `interrupt({ kind }) with one of: ${Object.keys(INTERRUPTIONS).join(', ')}`,
    isSync: true,
  },
  stop: { usage: 'await stop()' },
} satisfies Record<string, Signature>;

function named(usage: string, options: NonNullable<Signature['options']>): Signature {
  return { positional: [NAME], options, usage, isSync: true };
}
