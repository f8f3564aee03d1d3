import { FAILOVERS } from '../faults/failovers.ts';
import { FINALIZERS } from '../faults/finalizers.ts';
import { MACHINES } from '../faults/machines.ts';
import { UNSAFE_ACTIONS, MANUAL_EDITS } from '../faults/manual-actions.ts';
import { CACHE_STALLS, ETCD, PARTIAL_OUTAGES, SERVERS } from '../faults/servers.ts';
import { ScenarioRunner, type ScenarioConfig } from '../scenario-runner.ts';
import type { Scenario } from '../scenario.ts';
import { Dice } from '../world/dice.ts';
import { servers } from './servers.ts';

const COMMON_FAULTS = { ...MACHINES, ...SERVERS, ...MANUAL_EDITS };

/**
 * The faults that are combined with an etcd restore. With these faults, every process still notices the restore within
 * one TTL.
 */
const RESTORE_FAULTS = {
  pause: MACHINES.pause,
  crash: MACHINES.crash,
  'wall clock set': MACHINES['wall clock set'],
  'events repeated': SERVERS['events repeated'],
  'label edited': MANUAL_EDITS['label edited'],
  ...ETCD,
};

const BASE_CONFIG: ScenarioConfig = {
  locks: ['x', 'y'],
  elections: [],
  processes: 4,
  supervised: 0,
  mended: 0.3,
  rounds: [
    { trouble: 40_000, calm: 10_000 },
    { trouble: 20_000, calm: 40_000 },
  ],
  // This limit leaves time to remove a stale holder from the Lease. After two TTLs, a waiter asks the holder to confirm
  // the lock. The response takes up to a third of a TTL. The remaining time covers clock drift.
  maxIdleMs: 30_000,
  faults: COMMON_FAULTS,
};

/** The default scenarios. Consecutive seeds rotate through them. */
export const DEFAULT_SCENARIOS: readonly Scenario[] = [
  stagedScenario('locks', BASE_CONFIG),
  stagedScenario('elections', { ...BASE_CONFIG, locks: [], elections: ['controller'] }),
  stagedScenario('supervisor', { ...BASE_CONFIG, elections: ['controller'], supervised: 1 }),
  stagedScenario('people', {
    ...BASE_CONFIG,
    elections: ['controller'],
    faults: { ...COMMON_FAULTS, ...UNSAFE_ACTIONS },
  }),
  // Allow a longer time without a holder. A restore can bring back several stale holders and waiters. Each stale entry
  // blocks the lock for two TTLs, one entry after another.
  stagedScenario('restore', { ...BASE_CONFIG, faults: RESTORE_FAULTS, maxIdleMs: 120_000 }),
  stagedScenario('mixed', {
    ...BASE_CONFIG,
    locks: ['x', 'y', 'z'],
    elections: ['controller'],
    supervised: 0.4,
    faults: { ...COMMON_FAULTS, ...UNSAFE_ACTIONS, ...PARTIAL_OUTAGES },
  }),
  // Many readers and few writers.
  stagedScenario('readers', { ...BASE_CONFIG, supervised: 0.3, reads: 0.7 }),
  // Each acquisition requests between one permit and all permits of the semaphore.
  stagedScenario('permits', { ...BASE_CONFIG, supervised: 0.3, permits: 3 }),
  servers,
];

/** A long and fast queue, in which waiters filter their watches, and releases rejoin the queue. */
export const busy = stagedScenario('busy', {
  ...BASE_CONFIG,
  locks: ['x'],
  processes: 14,
  supervised: 0.3,
  isBusy: true,
  rounds: [
    { trouble: 15_000, calm: 5_000 },
    { trouble: 15_000, calm: 35_000 },
  ],
  faults: { ...COMMON_FAULTS, ...UNSAFE_ACTIONS },
});

/** Several processes die at once and all connections go silent, among the other faults. */
export const failovers = stagedScenario('failovers', {
  ...BASE_CONFIG,
  elections: ['controller', 'scheduler', 'indexer'],
  processes: 7,
  faults: { ...COMMON_FAULTS, ...PARTIAL_OUTAGES, ...FAILOVERS },
});

/** Only the leader takes the lock, so a standby first observes the holder's session when the leader falls silent. */
export const leaderLocks = stagedScenario('leader-locks', {
  ...BASE_CONFIG,
  locks: [],
  elections: ['controller'],
  leaderLocks: ['x'],
  faults: { ...COMMON_FAULTS, ...PARTIAL_OUTAGES },
});

/** The watch cache of an API server stalls for up to 30 s, among the other faults. */
export const cacheStalls = stagedScenario('cache-stalls', {
  ...BASE_CONFIG,
  elections: ['controller'],
  supervised: 0.3,
  reads: 0.3,
  faults: { ...COMMON_FAULTS, ...CACHE_STALLS },
});

/** Records are deleted under a finalizer. There are many locks, so that they are often free. */
export const finalizers: Scenario = {
  name: 'finalizers',
  run: (world, seed) => {
    const config = {
      ...BASE_CONFIG,
      ...[{}, { reads: 0.5 }, { permits: 3 }][seed % 3],
      locks: ['w', 'x', 'y', 'z'],
      supervised: 0.3,
      faults: { ...COMMON_FAULTS, ...FINALIZERS },
    };
    return new ScenarioRunner(world, new Dice(seed * 7_919), config).run();
  },
};

const LIMITED: ScenarioConfig = { ...BASE_CONFIG, limits: 0.5 };

/**
 * A scenario in which the `atMost` time limit expires, so that a lock is released while the holder is still working.
 * The scenario covers locks, read-write locks and semaphores.
 */
export const limits: Scenario = {
  name: 'limits',
  run: (world, seed) => {
    const kinds: readonly ScenarioConfig[] = [
      LIMITED,
      { ...LIMITED, reads: 0.5 },
      { ...LIMITED, permits: 3 },
    ];
    const config = kinds[seed % kinds.length] ?? LIMITED;
    return new ScenarioRunner(world, new Dice(seed * 7_919), config).run();
  },
};

/** Sessions have a very short idle timeout, so they end and restart constantly. */
export const rests = stagedScenario('rests', { ...BASE_CONFIG, supervised: 0.3, restAfter: 300 });

/** Creates a scenario from a configuration. Each seed uses a random subset of the configured faults. */
function stagedScenario(name: string, config: ScenarioConfig): Scenario {
  return {
    name,
    run: (world, seed) => new ScenarioRunner(world, new Dice(seed * 7_919), config).run(),
  };
}
