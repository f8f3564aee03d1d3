/**
 * Sells coupons without overselling. A lock allows one sale at a time across all processes. The fencing token rejects
 * writes from a process that has lost the lock without noticing.
 */
import { charge, refund } from './payment.ts';
import { TooLateError, openShop, serveBuyers } from './shop.ts';

/** Reads the stock and stores the fencing token, so that writes from earlier holders are rejected from now on. */
const LOOK = 'update coupons.sale set fence = $1 where fence <= $1 returning coupons_left';

/**
 * Checks whether the buyer already has a coupon. This query is a separate statement that runs after the fencing token
 * is stored. The query therefore sees all writes of earlier holders.
 */
const HAS_ONE = 'select from coupons.sold where buyer = $1';

/** Atomically takes a coupon from the stock and assigns it to the buyer. */
const SELL = `
  with taken as (
    update coupons.sale set coupons_left = $2 where fence = $1 returning 1
  )
  insert into coupons.sold (buyer, shop) select $3, $4 from taken`;

async function sell(buyer: string): Promise<boolean> {
  const { database, leasehold } = shop;
  return leasehold.lock('coupons').run(async ({ fence }) => {
    const { rows } = await database.query<{ coupons_left: number }>(LOOK, [fence]);
    const [sale] = rows;
    if (!sale) throw new TooLateError('the lock has a later holder');
    const { rowCount: has } = await database.query(HAS_ONE, [buyer]);
    if (has === 1) return true;
    if (sale.coupons_left === 0) return false;
    await charge(buyer);
    const left = sale.coupons_left - 1;
    const { rowCount } = await database.query(SELL, [fence, left, buyer, leasehold.identity]);
    if (rowCount === 1) return true;
    await refund(buyer);
    throw new TooLateError('the lock was lost during the sale');
  });
}

const shop = await openShop();
await serveBuyers(shop, sell);
