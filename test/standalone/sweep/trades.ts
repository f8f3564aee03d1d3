interface Trade {
  readonly reason: string;
  /** For each cell, the share of the best release's successes that it must still reach. */
  readonly cells: Readonly<Record<string, number>>;
}

/** Where the checkout has fewer successes than a release on purpose. No trade excuses a lost hold. */
export const TRADES: readonly Trade[] = [
  {
    // Sending all CREATEs first grants a single batch twice as fast. But each lock then stays held until the batch
    // ends, and under lasting overload the releases time out in the queue.
    reason: 'DELETEs go before CREATEs, so the end of a batch gets its locks later.',
    cells: { 'healthy timed-batch 400ms 5/s': 0.5, 'lost-requests timed-batch 400ms 5/s': 0.5 },
  },
];
