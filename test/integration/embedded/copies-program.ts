/**
 * An application that holds a lock by each copy of leasehold, and runs on as a web service does.
 *
 * Words: what `releaseOnSignals` is, and the copies: paths of their main files.
 */
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type * as leasehold from '../../../src/index.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const [option = '', ...copies] = process.argv.slice(2);
const require = createRequire(import.meta.url);
const release: leasehold.ConnectOptions =
  option === 'releaseOnSigterm'
    ? { releaseOnSigterm: true }
    : { releaseOnSignals: option === 'unless-handled' ? 'unless-handled' : true };

for (const [index, path] of copies.entries()) {
  const { connect } = (index % 2 === 0 ? await import(path) : require(path)) as typeof leasehold;
  // One that has nothing to release, and is closed early.
  const early = await connect(release);
  const client = await connect({ ...release, ttl: LONG_TTL });
  await client.lock(`lock-${String(index)}`).acquire();
  await early.close();
}
createServer().listen(0, '127.0.0.1');
process.stdout.write('holds\n');
