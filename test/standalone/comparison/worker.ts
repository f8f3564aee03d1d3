/** Runs programs on one build: that in `LEASEHOLD_COMPARED_BUILD`, or else the checkout. */
import { serve } from '../../../harness/process/worker.ts';
import { textOf } from '../../../src/util/errors.ts';
import { installVirtualGlobals } from '../sweep/virtual-globals.ts';
import { loadBuild } from './build.ts';
import { VIOLATION, type Facts } from './facts.ts';
import { calls, teardowns } from './programs/calls.ts';
import { generatedCallers } from './programs/generated.ts';
import { memory } from './programs/memory.ts';
import { methods } from './programs/methods.ts';
import { shutdowns } from './programs/shutdowns.ts';
import { survival } from './programs/survival.ts';
import { transport } from './programs/transport.ts';
import { genericName, type Program } from './stage.ts';

const build = await loadBuild(process.env.LEASEHOLD_COMPARED_BUILD);
const programs = new Map<string, Program>();

/** Most warnings appear once in a process, so they belong to no single program. */
const warnings: Record<string, number> = {};
process.on('warning', ({ message }) => (warnings[`warns "${genericName(message)}"`] = 1));

let unhandledRejections = 0;
process.on('unhandledRejection', () => (unhandledRejections += 1));

async function list(isFull: boolean): Promise<string[]> {
  const all = [
    // The garbage collections are quick while the heap is small.
    ...memory(),
    ...calls(isFull),
    ...teardowns(),
    ...(await Array.fromAsync(generatedCallers(build, isFull ? 100 : 8))),
    ...survival(isFull),
    ...transport(isFull),
    ...methods(),
    ...shutdowns(isFull),
  ];
  for (const program of all) programs.set(program.name, program);
  if (programs.size < all.length) throw new Error('two programs have the same name');
  return [...programs.keys()];
}

async function run({ name, seed }: { name: string; seed: number }): Promise<Facts> {
  const program = programs.get(name);
  if (!program) throw new Error(`there is no program "${name}"`);
  installVirtualGlobals(seed);
  unhandledRejections = 0;
  // The release may lack a method that a program calls, which must not end the comparison.
  const facts = await program.run(build, seed).catch((error: unknown) => ({
    [`${VIOLATION}the program throws ${textOf(error)}`]: 1,
  }));
  return { ...facts, 'unhandled rejections': unhandledRejections };
}

serve({ list, run, warnings: () => warnings, stop: () => Promise.resolve() });
