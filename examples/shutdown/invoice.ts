import { setTimeout as pause } from 'node:timers/promises';
import type { Held } from 'leasehold';

const TAKES_MS = Number(process.env.TAKES_MS ?? 500);

/** Simulates work that only one process may do at a time. */
export async function sendInvoice({ signal, fence }: Held): Promise<string> {
  console.log('sends an invoice');
  await pause(TAKES_MS, undefined, { signal });
  console.log('has sent the invoice');
  return `invoice ${String(fence)}\n`;
}
