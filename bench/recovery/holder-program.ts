/**
 * A program that holds a lock until the program is killed. hold-supervised.ts strips the TypeScript types from
 * this program before running it.
 */
import type * as library from '../../src/index.ts';

const { connect } = (await import(process.env.LEASEHOLD_BUILD ?? '')) as typeof library;
// The crash delay would hide the time that is measured.
const leasehold = await connect({ ttl: '60s', crashDelay: 0 });
const server = process.env.LEASEHOLD_BENCH_SERVER;
const locks = server === undefined ? leasehold : leasehold.server(server);
await locks.lock(process.env.LEASEHOLD_BENCH_LOCK ?? '').acquire();
console.log('holding', process.pid);
setInterval(() => undefined, 60_000);
