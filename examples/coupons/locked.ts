/**
 * NOT TO BE COPIED: a lock without a fencing token. A process may be paused between its read and its write. If the
 * pause exceeds the lock's TTL, the shop sells too many coupons.
 */
import { charge } from './payment.ts';
import { openShop, serveBuyers } from './shop.ts';
import { couponsLeft, write } from './unfenced.ts';

async function sell(buyer: string): Promise<boolean> {
  return shop.leasehold.lock('coupons').run(async () => {
    const left = await couponsLeft(shop);
    if (left === 0) return false;
    await charge(buyer, crypto.randomUUID());
    await write(shop, left - 1, buyer);
    return true;
  });
}

const shop = await openShop();
await serveBuyers(shop, sell);
