/**
 * NOT TO BE COPIED: the debit and the credit are separate transactions. If the process dies between them, the money is
 * lost.
 */
import { Pool } from 'pg';
import { closeBanks, openTransfer } from './banks.ts';

const north = new Pool({ connectionString: process.env.NORTH_URL });
const south = new Pool({ connectionString: process.env.SOUTH_URL });
const databaseOf = (account: string): Pool => (account.startsWith('north/') ? north : south);

/** Claims a transfer, so that no two processes work on the same transfer. */
const TAKE = `update transfer set state = 'done' where id = $1 and state = 'asked'`;
const DEBIT = 'update account set balance = balance - $2 where name = $1 and balance >= $2';
const REFUSE = `update transfer set state = 'refused' where id = $1`;
const CREDIT = 'update account set balance = balance + $2 where name = $1';

for (let next = await openTransfer(); next; next = await openTransfer()) {
  const { id, source, target, amount } = next;
  const { rowCount: taken } = await databaseOf(source).query(TAKE, [id]);
  if (taken === 0) continue;
  const { rowCount: debited } = await databaseOf(source).query(DEBIT, [source, amount]);
  if (debited === 0) {
    await databaseOf(source).query(REFUSE, [id]);
    continue;
  }
  console.log(`${id}: has debited ${source}`);
  await databaseOf(target).query(CREDIT, [target, amount]);
}
await Promise.all([north.end(), south.end(), closeBanks()]);
