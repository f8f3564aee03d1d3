import { Bank, type Transfer } from './bank.ts';

const banks = {
  north: new Bank(process.env.NORTH_URL),
  south: new Bank(process.env.SOUTH_URL),
};

/**
 * Returns the bank of an account.
 *
 * @param account - such as `north/1`
 */
export function bankOf(account: string): Bank {
  return account.startsWith('north/') ? banks.north : banks.south;
}

/** Picks an unfinished transfer at random, so that the processes do not all compete for the same one. */
export async function openTransfer(): Promise<Transfer | undefined> {
  const open = (await Promise.all([banks.north.open(), banks.south.open()])).flat();
  return open[Math.floor(Math.random() * open.length)];
}

export async function closeBanks(): Promise<void> {
  await Promise.all([banks.north.close(), banks.south.close()]);
}
