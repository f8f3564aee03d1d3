/**
 * Entry point of the supervisor program, which replaces the process of `leasehold run` or `leasehold server`. See
 * become-supervisor.ts.
 */
import { exit } from '../cli-runtime/exit.ts';
import { flushStderr } from '../cli-runtime/stderr.ts';
import { superviseCommand } from './application.ts';
import { NODE_OPTIONS_OF_COMMAND, SUPERVISED_SERVER } from './become-supervisor.ts';
import { superviseServer } from './supervise-server.ts';

const { [NODE_OPTIONS_OF_COMMAND]: options, ...environment } = process.env;
if (options !== undefined) environment.NODE_OPTIONS = options;
const args = process.argv.slice(2);
const isServer = SUPERVISED_SERVER in environment;
process.title = [isServer ? 'leasehold supervises' : 'leasehold run --', ...args].join(' ');
const supervise = isServer ? superviseServer : superviseCommand;
void supervise(args, environment).finally(flushStderr).then(exit);
