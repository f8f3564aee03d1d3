/** `npm test`: every feature, on the embedded API server and in virtual time. It needs only Node. */
import { runProjects } from './support/run-projects.ts';

process.exitCode = await runProjects(['unit*', 'search', 'embedded']);
