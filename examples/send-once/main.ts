/** One of several processes that send open invoices, each exactly once. */
import { connect, isLeaseholdError, type Held } from 'leasehold';
import { Pool } from 'pg';

const database = new Pool({ connectionString: process.env.DATABASE_URL });
// The server closed an idle connection. Without a listener, this event would crash the process.
database.on('error', (error) => console.error(error.message));
const leasehold = await connect({ releaseOnSignals: true });

const OPEN = 'select id from invoice where sent_at is null order by id';
const CLAIM = 'update invoice set fence = $2 where id = $1 and sent_at is null and fence <= $2';
const MARK = 'update invoice set sent_at = now() where id = $1 and fence = $2';

async function sendOpenInvoices({ signal, fence }: Held): Promise<void> {
  const { rows } = await database.query<{ id: number }>(OPEN);
  for (const { id } of rows) {
    signal.throwIfAborted();
    await change(CLAIM, id, fence);
    console.log(`sends invoice ${String(id)}`);
    await sendInvoice(id);
    await change(MARK, id, fence);
  }
}

async function change(sql: string, id: number, fence: bigint): Promise<void> {
  const { rowCount } = await database.query(sql, [id, fence]);
  if (rowCount === 0) throw new Error(`a later holder has invoice ${String(id)}`);
}

/** The mail service sends one e-mail per idempotency key, even if the request is repeated. */
async function sendInvoice(id: number): Promise<void> {
  const response = await fetch(process.env.MAIL_URL ?? '', {
    method: 'POST',
    headers: { 'idempotency-key': `invoice-${String(id)}`, 'content-type': 'application/json' },
    body: JSON.stringify({ subject: `Invoice ${String(id)}` }),
  });
  if (!response.ok) throw new Error(`the mail service responded with ${String(response.status)}`);
}

try {
  await leasehold.lock('invoices').run(sendOpenInvoices);
} catch (error) {
  if (!(error instanceof Error) || isLeaseholdError(error, 'CLOSED')) throw error;
  console.log(`stops: ${error.message}`);
} finally {
  await leasehold.close();
  await database.end();
}
