import type { Mishap } from './mishap.ts';

/** What becomes of connections between processes. */
export const CONNECTIONS = {
  /** What was on its way is lost, and one side may learn of it late. */
  'connection broken': {
    weight: 1.5,
    befall: ({ world, victim, dice }) => {
      const connection = dice.pick(world.connections.openOf(victim.host));
      connection?.break();
      return connection && victim.name;
    },
  },
  /** What was sent arrives all at once, later. */
  'connection stuck': {
    weight: 1.5,
    befall: ({ world, victim, dice, duration }) => {
      const connection = dice.pick(world.connections.openOf(victim.host));
      connection?.hold(duration);
      return connection && victim.name;
    },
  },
  /** It reaches API servers, and no other process. */
  'cut off from processes': {
    weight: 1.5,
    befall: ({ world, victim, duration, later }) => {
      const { cutOff } = world.connections;
      if (cutOff.has(victim.host)) return undefined;
      cutOff.add(victim.host);
      later(4 * duration, () => cutOff.delete(victim.host));
      return victim.name;
    },
  },
} satisfies Record<string, Mishap>;
