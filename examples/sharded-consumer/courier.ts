/**
 * Simulates a side effect outside of the database. It may run twice: once in an owner that dies or loses the shard, and
 * again in the next owner. A real courier would deduplicate by order number.
 */
import { setTimeout as pause } from 'node:timers/promises';

const CALL_TAKES_MS = 5;

export async function callCourier(order: number): Promise<void> {
  console.log(`calls the courier for order ${String(order)}`);
  await pause(CALL_TAKES_MS);
}
