/**
 * An application for `leasehold run`. Its arguments are a lock, a TTL, a kind of tool, and a directory for its PID.
 * With further arguments, it leaves the work to that command.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { connect } from '../../../src/index.ts';

const [lock = '', ttl = '', tool, directory = '', command, ...words] = process.argv.slice(2);
const leasehold = await connect({ ttl });
const held = await leasehold.lock(lock).acquire();
held.signal.addEventListener('abort', () => process.exit(1));
if (tool !== 'plain') for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => undefined);
if (command === undefined) writeFileSync(`${directory}/pid`, String(process.pid));
else spawn(command, words, { stdio: 'inherit' });
setInterval(() => undefined, 1_000);
