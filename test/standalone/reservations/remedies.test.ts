import { beforeEach, describe, expect, it } from 'vitest';
import { checkLeases } from '../../../src/admin/commands/doctor/check-leases.ts';
import { checkReservations } from '../../../src/admin/commands/doctor/check-reservations.ts';
import { checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import type { ReserveRequest } from '../../../src/admin/commands/reserve/reserve.ts';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import { rowsOf } from '../../../src/dashboard/server/rows.ts';
import type { Command, RemedyStep } from '../../../src/diagnosis/problem.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import { editText, type ReservationEdit } from '../../../src/protocol/edited-reservation.ts';
import { withField } from '../../../src/protocol/entry.ts';
import { RESERVATION_LABEL, RESERVED_ANNOTATION, ROLE_LABEL } from '../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord } from '../../../src/protocol/record.ts';
import { runReserve, runUnreserve } from '../sim/life/reservation-commands.ts';
import { described, listed } from '../support/leases.ts';
import { MINUTE, must, outcomeOf, sessionOf } from '../support/world/helpers.ts';
import { carryOut } from '../support/world/remedies.ts';
import { peek } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const DAY_SECONDS = 86_400;

let world: World;
let session: string;

function reserve(request: Partial<ReserveRequest> = {}) {
  const process = world.process('alice', { isReservation: true });
  return { process, result: runReserve(process, 'x', { owner: 'alice', ...request }) };
}

beforeEach(async () => {
  world = new World();
  await world.time.settled(reserve({ reason: 'demo' }).result);
  session = sessionOf(world, 'alice').metadata.name;
});

function snapshot(): Snapshot {
  const facts = world.store.names().map((name) => factsOf(peek(world, name)));
  return new Snapshot(facts, world.controlPlane.wall());
}

function describeLease(name: string): string {
  const now = snapshot();
  return described(now, must(now.facts.find(({ lease }) => lease === name))).join('\n');
}

function doctor() {
  const now = snapshot();
  const findings = [...checkLeases(now), ...checkStuck(now), ...checkReservations(now)];
  return findings.filter(({ level }) => level !== 'good');
}

/** The step that runs the command at the end of a message. */
function adviceIn(text: string | undefined): RemedyStep {
  const words = must(/: ((?:leasehold|kubectl) [^:]*)$/.exec(text ?? '')?.[1]).split(' ');
  return { text: '', command: words as unknown as Command };
}

async function apply(steps: readonly RemedyStep[]): Promise<void> {
  for (const step of steps) await world.time.settled(carryOut(world, step), MINUTE);
  await world.time.advance(2_000);
}

function replaceInAnnotation(from: string, to: string): void {
  const text = must(peek(world, session).metadata.annotations?.[RESERVED_ANNOTATION]);
  expect(text).toContain(from);
  world.store.editByHand(session, {
    annotations: { [RESERVED_ANNOTATION]: text.replace(from, to) },
  });
}

function removeLabels(...keys: string[]): void {
  world.store.editByHand(session, { labels: Object.fromEntries(keys.map((key) => [key, null])) });
}

function shorten(leaseDurationSeconds = DAY_SECONDS): void {
  const uid = must(peek(world, session).metadata.uid);
  world.store.patch(session, { metadata: { uid }, spec: { leaseDurationSeconds } });
}

function removeMetadataOfEntry(): void {
  const { id, text } = must(parseRecord(peek(world, 'x')).holders[0]);
  world.store.editByHand('x', {
    annotations: { [HOLDER_PREFIX + id]: withField(text, 'data', undefined) },
  });
}

describe.each<[string, ReservationEdit, () => void]>([
  ['names another owner', 'annotation', () => replaceInAnnotation('alice', 'bob')],
  ['names another lock', 'annotation', () => replaceInAnnotation('"x"', '"y"')],
  ['has quotes in its reason', 'annotation', () => replaceInAnnotation('demo', 'a "demo"')],
  [
    'has lost its annotation',
    'annotation',
    () => world.store.editByHand(session, { annotations: { [RESERVED_ANNOTATION]: null } }),
  ],
  ['has lost its own label', 'reservation-label', () => removeLabels(RESERVATION_LABEL)],
  ['has lost its role label', 'role-label', () => removeLabels(ROLE_LABEL)],
  ['has lost both labels', 'role-label', () => removeLabels(ROLE_LABEL, RESERVATION_LABEL)],
  ['has a TTL of a day', 'ttl', () => shorten()],
  ['has an entry without an owner', 'entry', removeMetadataOfEntry],
])('a reservation that %s', (_, edit, change) => {
  beforeEach(() => change());

  it('is shown as an edited reservation, and not as a process', async () => {
    // A process with a TTL of a day would have missed a renewal by now.
    await world.time.advance((DAY_SECONDS * 1_000) / 2);
    const why = editText(edit);
    expect(describeLease('x')).toContain(`Session   a reservation, but ${why}`);
    for (const name of ['x', session]) {
      expect(describeLease(name)).toMatch(/Owner +alice\n/);
      expect(describeLease(name)).toContain('If alice has finished, end the reservation:');
    }
    expect(listed(snapshot(), 'lock')[1]).toMatch(/^x +alice +reserved /);
    expect(listed(snapshot(), 'session').join('\n')).toMatch(/^RESERVATION .*\n\S+ +x +alice /);
    expect(doctor()).toMatchObject([
      { check: 'reservations', level: 'warning', data: { lock: 'x', owner: 'alice' } },
    ]);
    expect(rowsOf(snapshot())).toMatchObject([{ state: 'reserved' }]);
    const [problem, ...others] = findProblems(snapshot(), EMPTY_POD_CONTEXT);
    expect(problem?.sentence).toContain(why);
    expect(others).toEqual([]);
  });

  it('is ended by the remedy of the diagnosis, which leaves no problem', async () => {
    const next = world.b.acquire('x');
    await world.time.advance(10 * MINUTE);
    expect(world.b.eventsOf('acquired')).toEqual([]);
    expect(doctor()).toMatchObject([{ check: 'stuck', level: 'warning' }]);
    const now = snapshot();
    const problems = new Diagnosis(now).of(must(now.lockNamed(now.facts[0]?.namespace ?? '', 'x')));
    expect(problems).toMatchObject([{ kind: 'reserved' }]);
    await apply(must(problems[0]).remedy);
    await world.time.settled(next, 1);
    expect(doctor()).toEqual([]);
  });

  it("is ended by the command in a waiter's message", async () => {
    void outcomeOf(world.b.acquire('x'));
    await world.time.advance(5_000);
    const [event] = world.b.eventsOf('long-wait');
    expect(event?.reservedBy).toBe('alice');
    expect(event?.why).toContain(editText(edit));
    await apply([adviceIn(event?.why)]);
    expect(world.b.eventsOf('acquired')).toHaveLength(1);
  });

  it('is reported as left over once its lock is deleted, until the remedy is carried out', async () => {
    world.store.removeByHand('x');
    const [finding, ...others] = doctor();
    expect(finding?.message).toContain('is left over from a reservation');
    expect(others).toEqual([]);
    await apply([adviceIn(finding?.remedy)]);
    expect(doctor()).toEqual([]);
  });
});

it('unreserve reports a release, even if the annotation is gone', async () => {
  world.store.editByHand(session, { annotations: { [RESERVED_ANNOTATION]: null } });
  world.registry.markAdministrator('unreserve');
  const result = runUnreserve(world.process('unreserve'), 'x', 'alice');
  expect(await world.time.settled(result, MINUTE)).toBe('released');
});

describe('after its reservation was given a TTL, the owner', () => {
  it('learns at once from a single try how to end it', async () => {
    shorten();
    const result = await world.time.settled(reserve({ isSingleTry: true }).result, 5_000);
    expect(result.kind).toBe('taken');
    await apply([adviceIn('heldBy' in result ? result.heldBy?.text : undefined)]);
    const again = await world.time.settled(reserve({ isSingleTry: true }).result, 5_000);
    expect(again.kind).toBe('created');
  });

  it('reports once why it waits, and reserves the lock when the TTL has passed', async () => {
    shorten(120);
    const { process, result } = reserve();
    expect((await world.time.settled(result, 3 * MINUTE)).kind).toBe('created');
    expect(process.eventsOf('long-wait')).toMatchObject([
      { why: expect.stringContaining(editText('ttl')) as string },
    ]);
  });
});
