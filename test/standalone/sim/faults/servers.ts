import { CacheStall } from '../world/cache-stall.ts';
import { READS, type Verb } from '../world/network.ts';
import type { ApiServer } from '../world/control-plane.ts';
import type { FaultKind, FaultContext } from './fault-kind.ts';

/** Faults of API servers, etcd and watches. */
export const SERVERS = {
  'watch cut': {
    weight: 1,
    inject: ({ victim, dice }) => {
      const watch = dice.pick([...victim.requests.watches]);
      watch?.cut();
      return watch && victim.name;
    },
  },
  'watch silent': {
    weight: 0.7,
    inject: ({ victim, dice, duration, later }) => {
      const watch = dice.pick([...victim.requests.watches]);
      if (!watch) return undefined;
      watch.silence();
      later(duration * 4, () => watch.reset());
      return victim.name;
    },
  },
  'watch expired (410)': {
    weight: 0.5,
    inject: ({ victim, dice }) => {
      const watch = dice.pick([...victim.requests.watches]);
      watch?.expire();
      return watch && victim.name;
    },
  },
  'events repeated': {
    weight: 1,
    inject: ({ victim, dice }) => {
      const watch = dice.pick([...victim.requests.watches]);
      watch?.repeat(1 + dice.below(3));
      return watch && victim.name;
    },
  },
  /** The watch cache lags, so changes of two different objects may be delivered out of order. */
  'watch cache behind': {
    weight: 0.5,
    inject: ({ world, dice, duration, later }) => {
      const server = dice.pick(world.controlPlane.servers);
      if (!server || server.lag > 0) return undefined;
      server.lag = dice.between(100, 3_000);
      world.cacheLag = 1 + dice.below(3);
      later(duration, () => {
        server.lag = 0;
        world.cacheLag = 0;
      });
      return 'an API server';
    },
  },
  'API server restarted': {
    weight: 0.4,
    inject: (context) => {
      const { world, dice } = context;
      const server = dice.pick(world.controlPlane.servers);
      if (!server?.up) return undefined;
      restart(context, server);
      if (dice.chance(0.3)) world.compactedBefore = world.store.revision;
      return 'an API server';
    },
  },
  /** One API server restarts, and its clients switch to the second API server. */
  'API server failed over': {
    weight: 0.4,
    inject: (context) => {
      const { world, dice } = context;
      const [a, b] = world.controlPlane.servers;
      const [from, to] = dice.chance(0.5) ? [a, b] : [b, a];
      if (!from?.up || !to?.up) return undefined;
      restart(context, from);
      for (const { requests } of world.processes) {
        if (requests.network.server === from) requests.network.server = to;
      }
      return 'an API server';
    },
  },
  'too many requests (429)': {
    weight: 0.3,
    inject: ({ world, dice, duration, later }) => {
      const stop = world.inject(() =>
        dice.chance(0.8)
          ? { kind: 'refuse', status: 429, retryAfter: dice.below(2) * 1_000 }
          : undefined,
      );
      later(duration / 4, stop);
      return 'everybody';
    },
  },
  'server errors (5xx)': {
    weight: 0.3,
    inject: ({ world, dice, duration, later }) => {
      const stop = world.inject(() =>
        dice.chance(0.8) ? { kind: 'fail', status: 503, done: dice.chance(0.3) } : undefined,
      );
      later(duration / 4, stop);
      return 'everybody';
    },
  },
} satisfies Record<string, FaultKind>;

/** The watch cache of an API server stalls, which on Kubernetes 1.38 also delays reads and writes. */
export const CACHE_STALLS = {
  'watch cache stalled': {
    weight: 6,
    inject: ({ world, victim, duration, later }) => {
      const { server } = victim.requests.network;
      if (!server.up || server.cacheStall) return undefined;
      const stall = new CacheStall(world, server);
      later(duration * 2, () => stall.end());
      return 'an API server';
    },
  },
} satisfies Record<string, FaultKind>;

/** Either all reads or all writes fail for a while. A client that retries without backoff would run in a hot loop. */
export const PARTIAL_OUTAGES = {
  /** The disk of etcd is full. */
  'only reads served': {
    weight: 1,
    inject: (context) => failAll(context, (verb) => !READS.has(verb)),
  },
  'only writes served': {
    weight: 1,
    inject: (context) => failAll(context, (verb) => READS.has(verb)),
  },
} satisfies Record<string, FaultKind>;

function failAll({ world, duration, later }: FaultContext, fails: (verb: Verb) => boolean): string {
  const stop = world.inject(({ verb }) =>
    fails(verb) ? { kind: 'fail', status: 500, done: false } : undefined,
  );
  later(duration, stop);
  return 'everybody';
}

/**
 * Maximum time for which a restarted API server responds with 403. The 403 responses also end when fault injection
 * ends.
 */
const MAX_FORBIDDEN_MS = 60_000;

/**
 * Stops an API server and restarts it later. The restarted server responds with 403 for a while, like a real server
 * that has not loaded its RBAC rules yet.
 */
function restart({ world, dice, duration, later }: FaultContext, server: ApiServer): void {
  server.stop();
  const forbidden = dice.mostlyShort(MAX_FORBIDDEN_MS);
  later(duration / 3, () => {
    server.start(world.store.revision);
    server.forbids = true;
    later(forbidden, () => (server.forbids = false));
  });
}

const MIN_RESTORE_INTERVAL_MS = 20_000;

/** An etcd restore, which temporarily breaks the safety guarantees. */
export const ETCD = {
  'etcd restored': {
    weight: 0.6,
    inject: ({ world, dice }) => {
      const { now } = world.time;
      if (now - world.restoredAt < MIN_RESTORE_INTERVAL_MS) return undefined;
      world.restore(world.store.revision - dice.below(60));
      return 'etcd';
    },
  },
} satisfies Record<string, FaultKind>;
