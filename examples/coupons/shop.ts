/** The parts of a shop process that all variants of the example share. */
import { connect, isLeaseholdError, type Leasehold } from 'leasehold';
import { Pool } from 'pg';

/** How many buyers a process serves at the same time. */
const CONCURRENCY = 5;

export interface Shop {
  readonly database: Pool;
  readonly leasehold: Leasehold;
}

export async function openShop(): Promise<Shop> {
  const database = new Pool({ connectionString: process.env.DATABASE_URL });
  // The server closed an idle connection. Without a listener, this event would crash the process.
  database.on('error', (error) => console.error(error.message));
  const leasehold = await connect({ releaseOnSignals: true });
  return { database, leasehold };
}

/** The sale of a coupon did not finish in time and had no effect. */
export class TooLateError extends Error {}

/**
 * Serves the buyers of a shop, then closes the shop.
 *
 * @param sell - resolves with false if no coupon is left; must do nothing if the buyer already has a coupon
 */
export async function serveBuyers(
  shop: Shop,
  sell: (buyer: string) => Promise<boolean>,
): Promise<void> {
  const { identity } = shop.leasehold;
  const buyers = Array.from({ length: Number(process.env.BUYERS ?? 20) }, (_, index) => {
    return `${identity}/${String(index + 1)}`;
  });
  let sold = 0;
  const serve = async (): Promise<void> => {
    for (let buyer = buyers.shift(); buyer !== undefined; buyer = buyers.shift()) {
      if (await sellWithRetry(sell, buyer)) sold += 1;
    }
  };
  try {
    await Promise.all(Array.from({ length: CONCURRENCY }, serve));
    console.log(`has sold ${String(sold)}`);
  } finally {
    // This code also runs after SIGTERM, because that signal makes all waiting lock calls fail. `close()` lets the
    // current sale finish.
    await shop.leasehold.close();
    await shop.database.end();
  }
}

async function sellWithRetry(
  sell: (buyer: string) => Promise<boolean>,
  buyer: string,
): Promise<boolean> {
  for (;;) {
    try {
      return await sell(buyer);
    } catch (error) {
      if (!(error instanceof TooLateError) && !isLeaseholdError(error, 'LOST')) throw error;
      console.log(`tries again for ${buyer}: ${error.message}`);
    }
  }
}
