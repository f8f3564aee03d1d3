/** NOT TO BE COPIED: no lock. Between the read and the write, other processes read too and sell the same coupon. */
import { charge } from './payment.ts';
import { openShop, serveBuyers } from './shop.ts';
import { couponsLeft, write } from './unfenced.ts';

async function sell(buyer: string): Promise<boolean> {
  const left = await couponsLeft(shop);
  if (left === 0) return false;
  await charge(buyer, crypto.randomUUID());
  await write(shop, left - 1, buyer);
  return true;
}

const shop = await openShop();
await serveBuyers(shop, sell);
