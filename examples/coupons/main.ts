/**
 * Sells coupons without overselling. A lock allows one sale at a time across all processes. The fencing token rejects
 * writes from a process that has lost the lock without noticing.
 */
import type { Held } from 'leasehold';
import { charge, refund } from './payment.ts';
import { TooLateError, openShop, serveBuyers } from './shop.ts';

interface Sale {
  readonly coupons_left: number;
  readonly open_payment: string | null;
  readonly stale: boolean;
}

/** Reads the stock and stores the fencing token, so that writes from earlier holders are rejected from now on. */
const ENTER = `
  update coupons.sale set fence = greatest(fence, $1)
  returning coupons_left, open_payment, fence > $1 as stale`;

/**
 * Checks whether the buyer already has a coupon. This query is a separate statement that runs after the fencing token
 * is stored. The query therefore sees all writes of earlier holders.
 */
const HAS_ONE = 'select from coupons.sold where buyer = $1';

/** Records a payment before the charge, so that the next holder can refund it after a crash. */
const OPEN_PAYMENT = 'update coupons.sale set open_payment = $2 where fence = $1';

/** Atomically takes a coupon from the stock, assigns it to the buyer, and closes the payment. */
const SELL = `
  with taken as (
    update coupons.sale set coupons_left = $2, open_payment = null where fence = $1 returning 1
  )
  insert into coupons.sold (buyer, shop) select $3, $4 from taken`;

async function sell(buyer: string, held: Held): Promise<boolean> {
  const { database, leasehold } = shop;
  const { fence } = held;
  const [sale] = (await database.query<Sale>(ENTER, [fence])).rows;
  if (!sale) throw new Error('coupons.sale is empty: insert the stock');
  if (sale.stale) {
    if (!held.valid) throw new TooLateError('the lock has a later holder');
    // The database has rejected the token of a valid lock, so it would reject a retry too.
    throw new Error('stale fencing token: if this persists, reset coupons.sale.fence');
  }
  // An earlier holder did not finish this sale, and is now fenced off.
  if (sale.open_payment !== null) await refund(sale.open_payment);
  if ((await database.query(HAS_ONE, [buyer])).rows.length > 0) return true;
  if (sale.coupons_left <= 0) return false;

  // Each attempt has its own payment, so that a late refund cannot undo the charge of a retry.
  const payment = crypto.randomUUID();
  const opened = await database.query(OPEN_PAYMENT, [fence, payment]);
  if (opened.rowCount === 0) throw new TooLateError('the lock has a later holder');
  await charge(buyer, payment);
  const sold = await database.query(SELL, [
    fence,
    sale.coupons_left - 1,
    buyer,
    leasehold.identity,
  ]);
  if (sold.rowCount === 1) return true;
  // The refund of the later holder may have come before the charge.
  await refund(payment);
  throw new TooLateError('the lock was lost during the sale');
}

const shop = await openShop();
await serveBuyers(shop, (buyer) => shop.leasehold.lock('coupons').run((held) => sell(buyer, held)));
