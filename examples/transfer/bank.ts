import { Pool } from 'pg';

export interface Transfer {
  readonly id: string;
  readonly source: string;
  readonly target: string;
  readonly amount: number;
}

/** A change to an account, made by the holder of the account's lock. */
export interface Entry {
  readonly account: string;
  /** Without a fencing token, the write is rejected. */
  readonly fence: bigint | undefined;
  readonly amount: number;
  readonly transfer: string;
}

/** A write was rejected, because the account has a higher fencing token. Earlier writes stay in effect. */
export class TooLateError extends Error {}

const AT_A_TIME = 20;

const OPEN = `
  select id, source, target, amount from transfer
  where state in ('asked', 'debited') order by id limit ${String(AT_A_TIME)}`;

/** Stores the fencing token, so that writes from earlier lock holders are rejected from now on. */
const ENTER = `
  update account set fence = greatest(fence, $2) where name = $1
  returning balance, fence > $2 as stale`;

/**
 * Debits the account and updates the transfer's state atomically. Does nothing unless the caller's fencing token equals
 * the stored token.
 */
const DEBIT = `
  with debited as (
    update account set balance = balance - $3 where name = $1 and fence = $2 returning 1
  )
  update transfer set state = $5 from debited where id = $4`;

const CREDIT = `
  with credited as (
    update account set balance = balance + $3 where name = $1 and fence = $2 returning 1
  )
  insert into receipt (transfer, source) select $4, $5 from credited`;

export class Bank {
  readonly #database: Pool;

  constructor(url: string | undefined) {
    this.#database = new Pool({ connectionString: url });
    // The server closed an idle connection. Without a listener, this event would crash the process.
    this.#database.on('error', (error) => console.error(error.message));
  }

  /** Returns a batch of unfinished transfers whose source account is in this bank. */
  async open(): Promise<readonly Transfer[]> {
    return (await this.#database.query<Transfer>(OPEN)).rows;
  }

  /**
   * Stores the fencing token, which locks out earlier holders.
   *
   * @returns the balance, which no other process changes while the lock is held, or undefined for an unknown account
   */
  async enter(account: string, fence: bigint | undefined): Promise<bigint | undefined> {
    const { rows } = await this.#database.query<{ balance: string; stale: boolean }>(ENTER, [
      account,
      fence,
    ]);
    const [row] = rows;
    if (row?.stale) throw new TooLateError(`a later holder has locked ${account}`);
    return row && BigInt(row.balance);
  }

  async stateOf(transfer: string): Promise<string | undefined> {
    const { rows } = await this.#database.query<{ state: string }>(
      'select state from transfer where id = $1',
      [transfer],
    );
    return rows[0]?.state;
  }

  async hasReceived(transfer: string, source: string): Promise<boolean> {
    const { rowCount } = await this.#database.query(
      'select from receipt where transfer = $1 and source = $2',
      [transfer, source],
    );
    return rowCount === 1;
  }

  /** Debits the amount, which may be 0, and records the new state in the `transfer` table. */
  async debit(entry: Entry, state: 'debited' | 'done' | 'refused'): Promise<void> {
    await this.#write(DEBIT, entry, state);
  }

  async credit(entry: Entry, source: string): Promise<void> {
    await this.#write(CREDIT, entry, source);
  }

  async close(): Promise<void> {
    await this.#database.end();
  }

  async #write(statement: string, entry: Entry, ...others: readonly string[]): Promise<void> {
    const { account, fence, amount, transfer } = entry;
    const values = [account, fence, amount, transfer, ...others];
    const { rowCount } = await this.#database.query(statement, values);
    if (rowCount === 0) throw new TooLateError(`a later holder has locked ${account}`);
  }
}
