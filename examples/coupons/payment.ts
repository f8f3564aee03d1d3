/** Simulates the payment provider: a slow call that a database transaction cannot roll back. */
import { setTimeout as pause } from 'node:timers/promises';

const PAYMENT_TAKES_MS = 10;

/** @param payment - a unique ID; pass it to a real provider as the idempotency key */
export async function charge(buyer: string, payment: string): Promise<void> {
  console.log(`charges ${buyer} with payment ${payment}`);
  await pause(PAYMENT_TAKES_MS);
}

/** Must succeed, and pay nothing, if the payment was never charged or is already refunded. */
export async function refund(payment: string): Promise<void> {
  console.log(`refunds payment ${payment}`);
  await pause(PAYMENT_TAKES_MS);
}
