import { beforeEach, expect, test } from 'vitest';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import { ROLE_LABEL, STATE_ANNOTATION } from '../../../src/protocol/lease.ts';
import { PLAN_ANNOTATION } from '../../../src/protocol/schedule.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { failure } from '../support/diagnostics.ts';
import { MINUTE, must, rejection } from '../support/world/helpers.ts';
import { carryOut } from '../support/world/remedies.ts';
import { peek } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

let world: World;
let runs: number;

beforeEach(() => {
  world = new World();
  runs = 0;
});

const job = ({ schedules }: VirtualProcess) =>
  schedules.job('x', { every: '10m', atMost: '1m', catchUp: 'last' });
const tryRun = (process: VirtualProcess) =>
  world.time.settled(job(process).tryRun(() => (runs += 1)));
const add = ({ shared }: VirtualProcess) => world.time.settled(shared.counter('x').add(1));
const removeLabel = () => world.store.editByHand('x', { labels: { [ROLE_LABEL]: null } });

function problems() {
  const facts = factsOf(peek(world, 'x'));
  return new Diagnosis(new Snapshot([facts], world.controlPlane.wall())).of(facts);
}

/** Carries out the remedy of the diagnosis. Each error must suggest the same command. */
async function restoreLabel(...errors: readonly unknown[]): Promise<void> {
  expect(problems()).toMatchObject([{ kind: 'label-lost', severity: 'warning' }]);
  const [step] = must(problems()[0]).remedy;
  for (const error of errors)
    expect(error).toEqual(failure('FOREIGN_LEASE', must(step.command).join(' ')));
  await carryOut(world, step);
  expect(problems()).toEqual([]);
}

test('a counter continues with its value once its label is restored', async () => {
  await add(world.a);
  removeLabel();
  await restoreLabel(
    await rejection(add(world.b)),
    await rejection(world.time.settled(world.b.shared.counter('x').status())),
  );
  expect(await add(world.b)).toBe(2);
});

test('a job repeats no tick once its label is restored', async () => {
  await tryRun(world.a);
  removeLabel();
  await restoreLabel(
    await rejection(tryRun(world.b)),
    await rejection(world.time.settled(job(world.b).status())),
  );
  await tryRun(world.b);
  expect(runs).toBe(1);
  await world.time.advance(10 * MINUTE);
  await tryRun(world.b);
  expect(runs).toBe(2);
});

test('the error of a job suggests another name if the Lease without a label stores a counter', async () => {
  await add(world.a);
  removeLabel();
  await expect(tryRun(world.b)).rejects.toThrow(/a counter.* uses it. Use another name/);
});

test('the label is not suggested once an election uses the Lease', async () => {
  await add(world.a);
  removeLabel();
  await world.time.settled(world.b.election('x').acquire());
  expect(problems()).toEqual([]);
});

test('a job whose plan was deleted repeats no tick, and restores the plan with its next run', async () => {
  await tryRun(world.a);
  world.store.editByHand('x', { annotations: { [PLAN_ANNOTATION]: null } });
  await tryRun(world.b);
  expect(runs).toBe(1);
  await world.time.advance(10 * MINUTE);
  await tryRun(world.b);
  expect(runs).toBe(2);
  expect(peek(world, 'x').metadata.annotations).toHaveProperty([PLAN_ANNOTATION]);
});

test('a counter continues once the line break of an edit is removed', async () => {
  await add(world.a);
  const text = must(peek(world, 'x').metadata.annotations?.[STATE_ANNOTATION]);
  world.store.editByHand('x', { annotations: { [STATE_ANNOTATION]: `${text}\n` } });
  await expect(add(world.b)).rejects.toThrow(failure('UNREADABLE_RECORD', 'no line break'));
  expect(problems()).toMatchObject([{ kind: 'state-unreadable' }]);
  world.store.editByHand('x', { annotations: { [STATE_ANNOTATION]: text } });
  expect(await add(world.b)).toBe(2);
});
