import { connect } from 'leasehold';
import Redlock from 'leasehold/redlock';
import { transfer } from './on-redlock.js';

async function main(): Promise<void> {
  const redlock = new Redlock(await connect(), { retryCount: 3 });
  const result = await transfer(redlock);
  if (result !== '3 of 3: ') throw new Error(result);
  await redlock.quit();
}

void main();
