import { connect, type Held } from 'leasehold';

async function main(): Promise<void> {
  const leasehold = await connect();
  const held: Held = await leasehold.lock('package').acquire();
  if (!held.valid) throw new Error('the lock is not valid');
  await held.release();
  await leasehold.close();
}

void main();
