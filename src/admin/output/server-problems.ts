import type { Reach } from '../../lock-server/client/service.ts';

/** Why servers cannot be reached. Those with the same reason are together, as it may be long. */
export function serverTroubles(servers: Reach['servers']): string[] {
  const byTrouble = Map.groupBy(servers, ({ trouble = '' }) => trouble);
  return [...byTrouble].map(
    ([trouble, all]) => `${all.map(({ address }) => address).join(', ')}: ${trouble}`,
  );
}
