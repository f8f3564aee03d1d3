/**
 * Simulates a side effect outside of the database. If a consumer dies or loses its shard, the shard's next owner may
 * repeat the side effect. A real courier would deduplicate by order number.
 */
import { setTimeout as pause } from 'node:timers/promises';

const CALL_TAKES_MS = 5;

export async function callCourier(order: number): Promise<void> {
  console.log(`calls the courier for order ${String(order)}`);
  await pause(CALL_TAKES_MS);
}
