// During an upgrade, and after a change of only the image, a released operator runs under the current chart's policies.
import { join } from 'node:path';
import { Program } from '../../../harness/process/program.ts';
import { useTools } from '../../cluster/chart/fixture.ts';
import { testWritesOf } from '../../cluster/chart/limit-writes/scenarios.ts';
import { PACKAGES } from './builds.ts';

const MAIN = join(PACKAGES.released, 'dist/cli/main.js');

useTools();

testWritesOf({
  start: (args, environment) => Program.spawn(process.execPath, [MAIN, ...args], environment),
});
