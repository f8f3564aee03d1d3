import { withResignRequest } from '../../../../src/protocol/election-lease.ts';
import { CHALLENGE_ANNOTATION, type Lease } from '../../../../src/protocol/lease.ts';
import { HOLDER_PREFIX } from '../../../../src/protocol/record.ts';
import { editInLoop } from '../life/edit-loop.ts';
import { OnCall } from '../life/on-call.ts';
import type { FaultKind, FaultContext } from './fault-kind.ts';

type Role = 'session' | 'lock' | 'election';

/** Changes that users and third-party controllers make to Leases. */
export const MANUAL_EDITS = {
  'label edited': {
    weight: 1,
    inject: ({ world, dice }) => {
      const name = dice.pick(world.store.names());
      if (name === undefined) return undefined;
      const labels = { edited: String(Math.round(world.time.now)) };
      const annotations = { 'example.com/note': String(dice.below(1_000)) };
      world.store.editByHand(name, { labels, annotations });
      return name;
    },
  },
  /** A Lease is edited in a loop, so compare-and-swap writes get conflicts. */
  'conflict storm (409)': {
    weight: 0.5,
    inject: ({ world, dice, duration, later }) => {
      const name = dice.pick(world.store.names());
      if (name === undefined) return undefined;
      const stop = editInLoop(world, name, () => 1 + dice.random() * 8);
      later(duration / 8, stop);
      return name;
    },
  },
  'session deleted': {
    weight: 0.7,
    inject: (context) => {
      const name = pick(context, 'session');
      if (name !== undefined) context.world.store.removeByHand(name);
      return name;
    },
  },
  /** The garbage collector deletes the Pod's sessions while its process is still running. */
  'pod force-deleted': {
    weight: 0.4,
    inject: ({ world, victim }) => {
      const own = world.store.names().filter((name) => name.startsWith(`${victim.name}-`));
      for (const name of own) world.store.removeByHand(name);
      return own.length > 0 ? victim.name : undefined;
    },
  },
  'duration edited': {
    weight: 0.4,
    inject: (context) => {
      const name = pick(context, context.dice.chance(0.5) ? 'session' : 'election');
      if (name !== undefined) context.world.store.editByHand(name, {}, { leaseDurationSeconds: 1 });
      return name;
    },
  },
  /**
   * Writes the challenge annotation to a session Lease. This annotation asks the session's process to confirm that it
   * still holds a lock. The fault names a random holder, which may belong to a different session.
   */
  challenge: {
    weight: 1.2,
    inject: (context) => {
      const { world, dice } = context;
      const name = pick(context, 'session');
      if (name === undefined) return undefined;
      const holders = world.store
        .names()
        .flatMap((lock) => Object.keys(world.store.peek(lock)?.metadata.annotations ?? {}))
        .filter((key) => key.startsWith(HOLDER_PREFIX));
      const attempt = dice.pick(holders)?.slice(HOLDER_PREFIX.length) ?? 'ffffffff-1';
      world.store.editByHand(name, { annotations: { [CHALLENGE_ANNOTATION]: attempt } });
      return name;
    },
  },
  /** Asks a leader to resign. Some of these requests refer to an earlier term instead of the current term. */
  'asked to resign': {
    weight: 1,
    inject: (context) => {
      const { world, dice } = context;
      const name = pick(context, 'election');
      const lease = name === undefined ? undefined : world.store.peek(name);
      if (!lease) return undefined;
      const to = dice.pick(world.processes)?.name;
      if (dice.chance(0.8)) {
        world.store.replace(withResignRequest(lease, to), { manager: 'kubectl' });
      } else {
        world.store.editByHand(lease.metadata.name, {
          annotations: { 'leasehold.dev/resign': 'c1_1/0' },
        });
      }
      return name;
    },
  },
} satisfies Record<string, FaultKind>;

/** Unsafe manual actions, after which a lock may briefly have two holders. */
export const UNSAFE_ACTIONS = {
  'lock deleted': {
    weight: 0.4,
    inject: (context) => {
      const name = pick(context, 'lock');
      if (name !== undefined) context.world.store.removeByHand(name);
      return name;
    },
  },
  'session revoked, dead or not': {
    weight: 0.4,
    inject: (context) => repair(context, (onCall) => onCall.revokeAny(context.dice)),
  },
  'lock released by force': {
    weight: 0.4,
    inject: (context) => repair(context, (onCall) => onCall.releaseAny(context.dice)),
  },
  'leader asked by a command': {
    weight: 0.4,
    inject: (context) => repair(context, (onCall) => onCall.resignAny(context.dice)),
  },
} satisfies Record<string, FaultKind>;

function repair({ world }: FaultContext, how: (onCall: OnCall) => Promise<void>): string {
  how(new OnCall(world)).catch((error: unknown) => world.fail(error));
  return 'somebody on call';
}

function pick({ world, dice }: FaultContext, role: Role): string | undefined {
  return dice.pick(world.store.names().filter((name) => roleOf(world.store.peek(name)) === role));
}

function roleOf(lease: Lease | undefined): Role {
  const role = lease?.metadata.labels?.['leasehold.dev/role'];
  return role === 'session' || role === 'lock' ? role : 'election';
}
