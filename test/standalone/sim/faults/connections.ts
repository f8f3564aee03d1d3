import type { FaultKind } from './fault-kind.ts';

/** Faults of the connections between processes. */
export const CONNECTIONS = {
  /** Data in flight is lost. One side may notice only much later that the connection is broken. */
  'connection broken': {
    weight: 1.5,
    inject: ({ world, victim, dice }) => {
      const connection = dice.pick(world.connections.openOf(victim.host));
      connection?.break();
      return connection && victim.name;
    },
  },
  /** Data is held back, and then arrives all at once. */
  'connection stuck': {
    weight: 1.5,
    inject: ({ world, victim, dice, duration }) => {
      const connection = dice.pick(world.connections.openOf(victim.host));
      connection?.hold(duration);
      return connection && victim.name;
    },
  },
  /** The process can reach the API servers, but no other process. */
  'cut off from processes': {
    weight: 1.5,
    inject: ({ world, victim, duration, later }) => {
      const { cutOff } = world.connections;
      if (cutOff.has(victim.host)) return undefined;
      cutOff.add(victim.host);
      later(4 * duration, () => cutOff.delete(victim.host));
      return victim.name;
    },
  },
} satisfies Record<string, FaultKind>;
