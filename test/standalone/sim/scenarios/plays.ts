import { MACHINES } from '../faults/machines.ts';
import { CLUMSY, PEOPLE } from '../faults/people.ts';
import { ETCD, HALVES, SERVERS } from '../faults/servers.ts';
import { Stage, type Play } from '../stage.ts';
import type { Scenario } from '../scenario.ts';
import { Dice } from '../world/dice.ts';
import { servers } from './servers.ts';

const EVERYTHING = { ...MACHINES, ...SERVERS, ...PEOPLE };

/**
 * The faults that are combined with an etcd restore. None of them hides the restore from a process for longer than a
 * TTL.
 */
const AROUND_A_RESTORE = {
  pause: MACHINES.pause,
  crash: MACHINES.crash,
  'wall clock set': MACHINES['wall clock set'],
  'events repeated': SERVERS['events repeated'],
  'label edited': PEOPLE['label edited'],
  ...ETCD,
};

const USUAL: Play = {
  locks: ['x', 'y'],
  elections: [],
  processes: 4,
  supervised: 0,
  mended: 0.3,
  rounds: [
    { trouble: 40_000, calm: 10_000 },
    { trouble: 20_000, calm: 40_000 },
  ],
  // Two TTLs until a stale entry is challenged, a third of a TTL until the response, and some time for clock drift.
  mostIdle: 30_000,
  mishaps: EVERYTHING,
};

/** The default scenarios. Consecutive seeds rotate through them. */
export const PLAYS: readonly Scenario[] = [
  play('locks', USUAL),
  play('elections', { ...USUAL, locks: [], elections: ['controller'] }),
  play('supervisor', { ...USUAL, elections: ['controller'], supervised: 1 }),
  play('people', { ...USUAL, elections: ['controller'], mishaps: { ...EVERYTHING, ...CLUMSY } }),
  // Each stale entry that a restore brings back blocks the lock for two TTLs, one after the other.
  play('restore', { ...USUAL, mishaps: AROUND_A_RESTORE, mostIdle: 120_000 }),
  play('mixed', {
    ...USUAL,
    locks: ['x', 'y', 'z'],
    elections: ['controller'],
    supervised: 0.4,
    mishaps: { ...EVERYTHING, ...CLUMSY, ...HALVES },
  }),
  // Many readers and few writers.
  play('readers', { ...USUAL, supervised: 0.3, reads: 0.7 }),
  // Workers request anything from one permit to all of them.
  play('permits', { ...USUAL, supervised: 0.3, permits: 3 }),
  servers,
];

const LIMITED: Play = { ...USUAL, limits: 0.5 };

/** Holds that end by `atMost` while their work continues, for locks, read-write locks and semaphores. */
export const limits: Scenario = {
  name: 'limits',
  run: (world, seed) => {
    const kinds: readonly Play[] = [
      LIMITED,
      { ...LIMITED, reads: 0.5 },
      { ...LIMITED, permits: 3 },
    ];
    const how = kinds[seed % kinds.length] ?? LIMITED;
    return new Stage(world, new Dice(seed * 7_919), how).run();
  },
};

/** Sessions have a very short idle timeout, so they end and restart constantly. */
export const rests = play('rests', { ...USUAL, supervised: 0.3, restAfter: 300 });

/** Creates a scenario from a configuration. Each seed uses a random subset of its faults. */
function play(name: string, how: Play): Scenario {
  return {
    name,
    run: (world, seed) => new Stage(world, new Dice(seed * 7_919), how).run(),
  };
}
