/**
 * Simulates the payment provider: a slow call that a database transaction cannot roll back. Pass the order ID to a real
 * provider as an idempotency key, so that a retry does not charge the buyer twice.
 */
import { setTimeout as pause } from 'node:timers/promises';

const PAYMENT_TAKES_MS = 10;

export async function charge(buyer: string): Promise<void> {
  console.log(`charges ${buyer}`);
  await pause(PAYMENT_TAKES_MS);
}

export async function refund(buyer: string): Promise<void> {
  console.log(`refunds ${buyer}`);
  await pause(PAYMENT_TAKES_MS);
}
