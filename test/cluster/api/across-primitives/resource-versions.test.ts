import { expect, test } from 'vitest';
import { useFixture } from '../../../support/fixture.ts';

const fixture = useFixture();

/** Concurrent writes make the revision of the storage differ from that of each Lease. */
const WRITERS = 16;
const ROUNDS = 30;

// The fencing token and the next compare-and-swap of a lock's creator rely on this.
test('the CREATE of a deleted Lease responds with the resourceVersion that it has stored', async () => {
  const recreate = async (name: string): Promise<void> => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const created = await fixture().create({ metadata: { name } });
      const stored = await fixture().mustLease(name);
      expect.soft(created.metadata.resourceVersion).toBe(stored.metadata.resourceVersion);
      await fixture().deleteLease(name);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, index) => recreate(`lease-${index}`)));
});
