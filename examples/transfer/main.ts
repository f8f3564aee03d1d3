/**
 * Transfers money between accounts of two banks that have independent databases. If a process leaves a transfer
 * unfinished, another process completes it.
 */
import { connect, isLeaseholdError, type HeldAll } from 'leasehold';
import { TooLateError, type Transfer } from './bank.ts';
import { bankOf, closeBanks, openTransfer } from './banks.ts';

const leasehold = await connect({ releaseOnSignals: true });

/** Continues the transfer from its recorded state, whichever process started it. */
async function perform(
  { id, source, target, amount }: Transfer,
  { fences }: HeldAll,
): Promise<void> {
  const [payer, payee] = [bankOf(source), bankOf(target)];
  const debit = { account: source, fence: fences[source], amount, transfer: id };
  const credit = { account: target, fence: fences[target], amount, transfer: id };
  // Store the fencing tokens in both banks first. Earlier holders can then no longer change the data read below.
  const balance = await payer.enter(source, debit.fence);
  if (balance === undefined)
    throw new Error(`${source} is not in its bank: check the database URLs`);
  const hasTarget = (await payee.enter(target, credit.fence)) !== undefined;

  const state = await payer.stateOf(id);
  if (state === 'asked' && (!hasTarget || balance < amount)) {
    await payer.debit({ ...debit, amount: 0 }, 'refused');
    console.log(`${id}: refused: ${hasTarget ? 'insufficient funds' : `no account ${target}`}`);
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
  if (!(await payee.hasReceived(id, source))) {
    if (!hasTarget) throw new Error(`${target} was deleted during transfer ${id}: create it again`);
    await payee.credit(credit, source);
  }
  await payer.debit({ ...debit, amount: 0 }, 'done');
}

async function performWithLocks(transfer: Transfer): Promise<void> {
  await leasehold.lockAll([transfer.source, transfer.target]).run(async (held) => {
    try {
      await perform(transfer, held);
    } catch (error) {
      if (!(error instanceof TooLateError) || !held.valid) throw error;
      // A bank has rejected the token of a valid lock, so it would reject a retry too.
      throw new Error('stale fencing token: if this persists, reset account.fence', {
        cause: error,
      });
    }
  });
}

try {
  for (let next = await openTransfer(); next; next = await openTransfer()) {
    try {
      await performWithLocks(next);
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
