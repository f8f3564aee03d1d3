/**
 * Transfers money between accounts of two banks that have independent databases. If a process leaves a transfer
 * unfinished, another process completes it.
 */
import { connect, isLeaseholdError } from 'leasehold';
import { TooLateError, type Transfer } from './bank.ts';
import { bankOf, closeBanks, openTransfer } from './banks.ts';

const leasehold = await connect({ releaseOnSignals: true });

/** Continues the transfer from its recorded state, whichever process started it. */
async function perform({ id, source, target, amount }: Transfer): Promise<void> {
  const [payer, payee] = [bankOf(source), bankOf(target)];
  await leasehold.lockAll([source, target]).run(async ({ fences }) => {
    const debit = { account: source, fence: fences[source], amount, transfer: id };
    const credit = { account: target, fence: fences[target], amount, transfer: id };
    // Store the fencing tokens in both banks first. Earlier holders can then no longer change the data read below.
    const balance = await payer.enter(source, debit.fence);
    await payee.enter(target, credit.fence);

    const state = await payer.stateOf(id);
    if (state === 'asked' && balance < amount) {
      await payer.debit({ ...debit, amount: 0 }, 'refused');
      return;
    }
    if (state === 'asked') {
      await payer.debit(debit, 'debited');
      console.log(`${id}: has debited ${source}`);
    } else if (state === 'debited') {
      console.log(`${id}: continues a transfer that another teller started`);
    } else {
      return;
    }
    if (!(await payee.hasReceived(id))) await payee.credit(credit);
    await payer.debit({ ...debit, amount: 0 }, 'done');
  });
}

try {
  for (let next = await openTransfer(); next; next = await openTransfer()) {
    try {
      await perform(next);
    } catch (error) {
      // After a lost lock, the transfer can safely be retried, because the database records how far it got.
      if (!(error instanceof TooLateError) && !isLeaseholdError(error, 'LOST')) throw error;
      console.log(`${next.id}: ${error.message}`);
    }
  }
} finally {
  // Close after a failure too, so that other processes do not have to wait for the TTL to expire.
  await leasehold.close();
  await closeBanks();
}
