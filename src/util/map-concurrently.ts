/**
 * Calls `work` for each item, with at most `concurrency` calls at a time. If a call rejects, the returned promise
 * rejects too. That does not cancel the other work: the remaining items may still be processed in the background.
 */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const rest = items.entries();
  const worker = async (): Promise<void> => {
    for (const [at, item] of rest) results[at] = await work(item);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  return results;
}
