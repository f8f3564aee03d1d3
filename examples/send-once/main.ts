/** One of several processes that send open invoices, each exactly once. */
import { connect, type Held } from 'leasehold';
import { Pool } from 'pg';

const database = new Pool({ connectionString: process.env.DATABASE_URL });
// The server closed an idle connection. Without a listener, this event would crash the process.
database.on('error', (error) => console.error(error.message));
const leasehold = await connect({ releaseOnSignals: true });

const MAIL_TIMEOUT_MS = 30_000;

const OPEN = 'select id from invoice where sent_at is null order by id';
const CLAIM = `
  update invoice set fence = greatest(fence, $2) where id = $1 and sent_at is null
  returning fence > $2 as stale`;
const MARK = 'update invoice set sent_at = now() where id = $1 and fence = $2';

/** A later holder of the lock has taken over, and sends the remaining invoices. */
class TooLateError extends Error {}

async function sendOpenInvoices(held: Held): Promise<void> {
  const { rows } = await database.query<{ id: number }>(OPEN);
  for (const { id } of rows) {
    held.signal.throwIfAborted();
    const [claim] = (await database.query<{ stale: boolean }>(CLAIM, [id, held.fence])).rows;
    if (!claim) continue; // sent or deleted since it was listed
    if (claim.stale) throw rejection(id, held);
    console.log(`sends invoice ${String(id)}`);
    try {
      await sendInvoice(id);
    } catch (error) {
      // One bad address must not block the other invoices. The next run retries this one.
      console.error(`cannot send invoice ${String(id)}:`, error);
      process.exitCode = 1;
      continue;
    }
    const { rowCount } = await database.query(MARK, [id, held.fence]);
    if (rowCount === 0) throw rejection(id, held);
  }
}

function rejection(id: number, held: Held): Error {
  return held.valid
    ? new Error('stale fencing token: if this persists, reset invoice.fence')
    : new TooLateError(`a later holder has invoice ${String(id)}`);
}

/** The mail service sends one e-mail per idempotency key, even if the request is repeated. */
async function sendInvoice(id: number): Promise<void> {
  const response = await fetch(process.env.MAIL_URL ?? '', {
    method: 'POST',
    headers: { 'idempotency-key': `invoice-${String(id)}`, 'content-type': 'application/json' },
    body: JSON.stringify({ subject: `Invoice ${String(id)}` }),
    signal: AbortSignal.timeout(MAIL_TIMEOUT_MS),
  });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`the mail service responded with ${String(response.status)}`);
}

try {
  await leasehold.lock('invoices').run(sendOpenInvoices);
} catch (error) {
  if (!(error instanceof TooLateError)) throw error;
  console.log(`stops: ${error.message}`);
} finally {
  await leasehold.close();
  await database.end();
}
