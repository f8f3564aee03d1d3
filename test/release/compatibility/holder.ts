/**
 * An application for `leasehold run`. It loads the given version of the library and holds a lock until it is killed.
 */
import type * as Library from '../../../src/index.ts';

const [library = '', name = ''] = process.argv.slice(2);
const { connect } = (await import(library)) as typeof Library;
const client = await connect({ ttl: '1h' });
const { fence } = await client.lock(name).acquire();
process.stdout.write(`process ${process.pid} holds ${name} with fence ${fence}\n`);
