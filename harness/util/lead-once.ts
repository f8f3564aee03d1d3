import type { Election, Leadership } from '../../src/index.ts';

/** Campaigns until `work` has ended in a term, and then resigns. */
export function leadOnce(
  election: Pick<Election, 'run'>,
  work: (leadership: Leadership) => unknown = () => undefined,
  { signal }: { readonly signal?: AbortSignal } = {},
): Promise<void> {
  const done = new AbortController();
  const lead = async (leadership: Leadership): Promise<void> => {
    await work(leadership);
    if (!leadership.signal.aborted) done.abort();
  };
  return election.run(lead, {
    signal: signal ? AbortSignal.any([signal, done.signal]) : done.signal,
  });
}
