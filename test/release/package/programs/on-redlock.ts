// A program written for the `redlock` npm package, to test leasehold's drop-in replacement.
// `test/standalone/adapters/redlock-types.test.ts` also compiles it against the types of the original package.
import {
  ExecutionError,
  Lock,
  ResourceLockedError,
  type ClientExecutionResult,
  type ExecutionResult,
  type ExecutionStats,
  type Redlock,
  type RedlockAbortSignal,
  type RedlockUsingContext,
  type Settings,
} from 'leasehold/redlock';

const patient: Partial<Settings> = { retryCount: 20, retryDelay: 50, retryJitter: 50 };
const all: Settings = {
  ...patient,
  driftFactor: 0.01,
  automaticExtensionThreshold: 500,
  db: 0,
};

/**
 * Uses the Redlock API. The explicit type annotations check that the module exports every type that applications may
 * import.
 */
export async function transfer(redlock: Redlock): Promise<string> {
  const errors: string[] = [];
  redlock.on('error', (error) => {
    if (error instanceof ResourceLockedError) return;
    errors.push(String(error));
  });
  const retries: number = redlock.settings.retryCount;

  let lock: Lock = await redlock.acquire(['from', 'to'], 5_000, all);
  lock = await lock.extend(5_000);
  lock = await redlock.extend(lock, 5_000, patient);
  const left: number = lock.expiration - Date.now();
  if (left < 1_000 || !(lock instanceof Lock)) throw new Error(`${left} ms are left`);
  const names: string[] = [...lock.resources, lock.value];
  const refusal = await refusalOf(redlock.acquire(['to'], 1_000, { retryCount: 0 }));
  const released: ExecutionResult = await lock.release();
  for (const stats of await Promise.all([...refusal.attempts, ...released.attempts]))
    checkVotes(stats);
  await refusalOf(redlock.release(lock));

  const work = async (signal: RedlockAbortSignal): Promise<number> => {
    if (signal.aborted) throw signal.error ?? new Error('aborted');
    return Promise.resolve(names.length);
  };
  const count: number = await redlock.using(['from', 'to'], 5_000, work);
  await redlock.using(['from'], 5_000, patient, async (_, context: RedlockUsingContext) => {
    await context.lock.redlock.using(['to'], 5_000, { retryCount: -1 }, work);
  });
  return `${count} of ${retries}: ${errors.join()}`;
}

async function refusalOf(refused: Promise<unknown>): Promise<ExecutionError> {
  const error = await refused.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  if (error instanceof ExecutionError) return error;
  throw new Error(`this was not refused: ${String(error)}`);
}

function checkVotes({ membershipSize, quorumSize, votesFor, votesAgainst }: ExecutionStats): void {
  const votes: ClientExecutionResult[] = [...votesFor].map((client) => ({
    client,
    vote: 'for',
    value: 1,
  }));
  for (const [client, error] of votesAgainst) votes.push({ client, vote: 'against', error });
  if (votes.length < quorumSize || votes.length > membershipSize) throw new Error('no majority');
}
