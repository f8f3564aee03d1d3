import { Program } from '../../../../harness/process/program.ts';
import { useTools } from '../fixture.ts';
import { testWritesOf } from './scenarios.ts';

useTools();

testWritesOf({
  start: (args, environment) => Program.start(args, environment),
});
