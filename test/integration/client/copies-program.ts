/**
 * An application that loads several copies of leasehold, and holds one lock with each copy. The application keeps
 * running, like a web service.
 *
 * Arguments: the value of `releaseOnSignals`, then the path of each copy's main file.
 */
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type * as leasehold from '../../../src/index.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const [option = '', ...copies] = process.argv.slice(2);
const require = createRequire(import.meta.url);
const release: leasehold.ConnectOptions = {
  releaseOnSignals: option === 'unless-handled' ? 'unless-handled' : true,
};

for (const [index, path] of copies.entries()) {
  const { connect } = (index % 2 === 0 ? await import(path) : require(path)) as typeof leasehold;
  // Also connect a client that holds no lock. Closing this client must not disable the signal handling of the other
  // clients.
  const early = await connect(release);
  const client = await connect({ ...release, ttl: LONG_TTL });
  const held = await client.lock(`lock-${index}`).acquire();
  held.signal.addEventListener('abort', () => void held.release());
  await early.close();
}
createServer().listen(0, '127.0.0.1');
process.stdout.write('holds\n');
