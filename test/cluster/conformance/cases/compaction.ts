import { about, type Case, conform } from '../case.ts';
import { lease, seenByCache } from '../objects.ts';

/** Rewrites a continue token so that it refers to a compacted revision. */
function withCompactedRevision(token: string): string {
  const fields = JSON.parse(Buffer.from(token, 'base64url').toString('utf8')) as object;
  return Buffer.from(JSON.stringify({ ...fields, rv: 1 })).toString('base64url');
}

/** Cases that run on API servers whose revision history has been compacted. */
export const compactionCases: readonly Case[] = about('compaction', [
  // The HTTP status is 200, and the error arrives as a watch event. A client that checks only the status would wait
  // forever.
  conform('a watch from a compacted version', '201 200', async (api) => {
    await api.post('leases', lease('a'));
    const watch = await api.watch('leases?resourceVersion=1');
    await watch.untilEnd();
  }),
  conform('a watch of one Lease from a compacted version', '201 200', async (api) => {
    await api.post('leases', lease('a'));
    const watch = await api.watch('leases?resourceVersion=1&fieldSelector=metadata.name%3Da');
    await watch.untilEnd();
  }),
  // With `sendInitialEvents`, the watch starts from the current state, so the compacted resourceVersion is no error.
  conform('a watch with initial events from a compacted version', '201 200', async (api) => {
    await api.post('leases', lease('a'));
    await seenByCache(api);
    const watch = await api.watch(
      'leases?resourceVersion=1&resourceVersionMatch=NotOlderThan&sendInitialEvents=true' +
        '&allowWatchBookmarks=true',
    );
    await watch.until(({ type }) => type === 'BOOKMARK');
  }),
  conform('a list not older than a compacted version', '201 200 200 200', async (api) => {
    await api.post('leases', lease('a'));
    await seenByCache(api);
    await api.get('leases?resourceVersion=1');
    await api.get('leases?resourceVersion=1&resourceVersionMatch=NotOlderThan');
    await api.get('leases/a?resourceVersion=1');
  }),
  conform('a list exactly at a compacted version', '201 410 410', async (api) => {
    await api.post('leases', lease('a'));
    await api.get('leases?resourceVersion=1&resourceVersionMatch=Exact');
    await api.get('leases?resourceVersion=1&limit=2');
  }),
  conform(
    'a continue token from a compacted version',
    '201 201 201 200 201 410 200',
    async (api) => {
      for (const name of ['a', 'b', 'c']) await api.post('leases', lease(name));
      const { body } = await api.get('leases?limit=1');
      const token = withCompactedRevision(body.metadata.continue ?? '');
      await api.post('leases', lease('bb'));
      const refused = await api.get(`leases?limit=1&continue=${token}`);
      // The error response contains a new continue token. That token continues the list at the current revision.
      await api.get(`leases?limit=5&continue=${refused.body.metadata.continue ?? ''}`);
    },
  ),
]);
