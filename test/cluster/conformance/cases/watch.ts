import { about, conform, conformEach, type Case } from '../case.ts';
import type { RecordingClient, WatchEvent } from '../recording-client.ts';
import { FUTURE_VERSION, HELD, lease, RENEWED_LATER, seenByCache } from '../objects.ts';

const INITIAL = 'resourceVersionMatch=NotOlderThan&sendInitialEvents=true&allowWatchBookmarks=true';

async function create(api: RecordingClient, name: string, labels = {}): Promise<string> {
  return (await api.post('leases', lease(name, HELD, { labels }))).body.metadata.resourceVersion;
}

function isBookmark(event: WatchEvent): boolean {
  return event.type === 'BOOKMARK';
}

/**
 * Whether the event is about the Lease `sentinel`. A case writes that Lease last. Watch events arrive in order, so this
 * event proves that all earlier events have arrived.
 */
function isSentinel(event: WatchEvent): boolean {
  return event.object.metadata.name === 'sentinel';
}

export const watchCases: readonly Case[] = about('watch', [
  conform('from a version', '201 200 200 201 200', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.mergePatch('leases/a', { spec: { renewTime: RENEWED_LATER } });
    await create(api, 'b');
    await api.delete('leases/a');
    await watch.take(3);
  }),
  conform('replays the changes since a version', '201 200 200 201 200', async (api) => {
    const version = await create(api, 'a');
    await api.mergePatch('leases/a', { spec: { renewTime: RENEWED_LATER } });
    await api.delete('leases/a');
    await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await watch.take(3);
  }),
  conform('from a list', '201 200 200 201', async (api) => {
    await create(api, 'a');
    const { body } = await api.get('leases');
    const watch = await api.watch(`leases?resourceVersion=${body.metadata.resourceVersion}`);
    await create(api, 'b');
    await watch.take(1);
  }),
  conform('from version 0 begins with the existing objects', '201 201 200 201', async (api) => {
    await create(api, 'b');
    await create(api, 'a');
    await seenByCache(api);
    const watch = await api.watch('leases?resourceVersion=0');
    await watch.take(2);
    await create(api, 'c');
    await watch.take(1);
  }),
  conform('without a version begins with the existing objects', '201 200 200', async (api) => {
    await create(api, 'a');
    await seenByCache(api);
    const watch = await api.watch('leases');
    await watch.take(1);
    await api.delete('leases/a');
    await watch.take(1);
  }),
  conform('no initial events', '201 200 201', async (api) => {
    const version = await create(api, 'a');
    const query = `resourceVersion=${version}&resourceVersionMatch=NotOlderThan`;
    const watch = await api.watch(`leases?${query}&sendInitialEvents=false`);
    await create(api, 'b');
    await watch.take(1);
  }),
  conform('one name', '201 200 201 201 200 200 200 200', async (api) => {
    const version = await create(api, 'other');
    const query = `fieldSelector=metadata.name%3Da&resourceVersion=${version}`;
    const watch = await api.watch(`leases?${query}`);
    await create(api, 'aa');
    await create(api, 'a');
    await api.mergePatch('leases/other', { spec: { leaseTransitions: 1 } });
    await api.mergePatch('leases/a', { spec: { leaseTransitions: 1 } });
    await api.delete('leases/other');
    await api.delete('leases/a');
    await watch.take(3);
  }),
  // Watching an object's own path, instead of using a field selector, is a legacy form that is still supported.
  conform('one name by the path of the object', '201 200 201 200', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases/a?resourceVersion=${version}`);
    await create(api, 'b');
    await api.delete('leases/a');
    await watch.take(1);
  }),
  conform('by the legacy watch path', '201 200 200 201 200', async (api) => {
    const version = await create(api, 'a');
    const base = `/apis/coordination.k8s.io/v1/watch/namespaces/${api.namespace}/leases`;
    const all = await api.watch(`${base}?resourceVersion=${version}`);
    const one = await api.watch(`${base}/a?resourceVersion=${version}`);
    await create(api, 'b');
    await api.delete('leases/a');
    await all.take(2);
    await one.take(1);
  }),
  conform('across namespaces', '201 200 200', async (api) => {
    const version = await create(api, 'a');
    const mine = encodeURIComponent(`metadata.namespace=${api.namespace}`);
    const watch = await api.watch(
      `/apis/coordination.k8s.io/v1/leases?fieldSelector=${mine}&resourceVersion=${version}`,
    );
    await api.delete('leases/a');
    await watch.take(1);
  }),
  // When an object stops matching the selector, the watch gets a DELETED event. The event contains the last state of
  // the object that still matched.
  conform(
    'an object that starts and stops to match a label',
    '201 200 200 200 200 200 201',
    async (api) => {
      const version = await create(api, 'a');
      const watch = await api.watch(`leases?labelSelector=part%3Dx&resourceVersion=${version}`);
      await api.mergePatch('leases/a', { metadata: { labels: { part: 'x' } } });
      await api.mergePatch('leases/a', { spec: { leaseTransitions: 1 } });
      await api.mergePatch('leases/a', { metadata: { labels: { part: 'y' } } });
      await api.delete('leases/a');
      await create(api, 'sentinel', { part: 'x' });
      await watch.until(isSentinel);
    },
  ),
  conform('a label, from the initial state', '201 201 200 200', async (api) => {
    await create(api, 'a', { part: 'x' });
    await create(api, 'b', { part: 'y' });
    const watch = await api.watch(`leases?labelSelector=part%3Dx&${INITIAL}`);
    await watch.until(isBookmark);
    await api.mergePatch('leases/a', { metadata: { labels: { part: null } } });
    await watch.take(1);
  }),
  conform('a no-op write produces no event', '201 200 200 200 200 201', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.mergePatch('leases/a', { spec: { renewTime: HELD.renewTime } });
    await api.mergePatch('leases/a?dryRun=All', { spec: { renewTime: RENEWED_LATER } });
    await api.put('leases/a', lease('a', HELD, { resourceVersion: version }));
    await create(api, 'sentinel');
    await watch.until(isSentinel);
  }),
  conform('a rejected write produces no event', '201 200 409 422 409 201', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.post('leases', lease('a'));
    await api.put('leases/a', lease('a', { leaseDurationSeconds: 0 }));
    await api.delete('leases/a', { preconditions: { resourceVersion: '1' } });
    await create(api, 'sentinel');
    await watch.until(isSentinel);
  }),
  // A DELETED event has the resourceVersion of the deletion, so a new watch can resume from that resourceVersion.
  conform('continues from a DELETED event', '201 200 200 201 200', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.delete('leases/a');
    const { object } = await watch.until(({ type }) => type === 'DELETED');
    await create(api, 'a');
    const next = await api.watch(`leases?resourceVersion=${object.metadata.resourceVersion}`);
    await next.take(1);
  }),
  conform('a finalizer makes a deletion two events', '201 200 200 200', async (api) => {
    const finalizers = ['example.com/keep'];
    const { body } = await api.post('leases', lease('a', HELD, { finalizers }));
    const watch = await api.watch(`leases?resourceVersion=${body.metadata.resourceVersion}`);
    await api.delete('leases/a');
    await api.mergePatch('leases/a', { metadata: { finalizers: null } });
    await watch.take(2);
  }),
  conform('the deletion of a collection', '201 201 200 200 200', async (api) => {
    await create(api, 'a');
    const version = await create(api, 'b');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.delete('leases?fieldSelector=metadata.name%3Da');
    await api.delete('leases');
    await watch.take(2);
  }),
  conform('a PUT that creates', '201 200 201', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    await api.put('leases/b', lease('b', HELD));
    await watch.take(1);
  }),
  conform('two concurrent watches get the same events', '201 200 200 200 201', async (api) => {
    const version = await create(api, 'a');
    const path = `leases?resourceVersion=${version}`;
    const watches = [await api.watch(path), await api.watch(path)];
    await api.delete('leases/a');
    await create(api, 'a');
    for (const watch of watches) await watch.take(2);
  }),
  conform('as PartialObjectMetadata', '201 200 200', async (api) => {
    const version = await create(api, 'a');
    const accept = 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1';
    const watch = await api.watch(`leases?resourceVersion=${version}`, { headers: { accept } });
    await api.delete('leases/a');
    await watch.take(1);
  }),
  conform('as Table', '201 201 200', async (api) => {
    await create(api, 'a');
    await create(api, 'b');
    await seenByCache(api);
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    const watch = await api.watch('leases?resourceVersion=0', { headers: { accept } });
    await watch.take(2);
  }),
  conform('initial events as Table', '201 200', async (api) => {
    await create(api, 'a');
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    const watch = await api.watch(`leases?${INITIAL}`, { headers: { accept } });
    await watch.take(2);
  }),
  // After etcd is restored from a backup, a client's resourceVersion may be ahead of the server. A watch from that
  // version returns 200 but delivers no events. The client can detect the problem only by polling.
  conform('from a future version delivers no events', '201 200 201', async (api) => {
    await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${FUTURE_VERSION}&timeoutSeconds=1`);
    await create(api, 'b');
    await watch.untilEnd();
  }),
  conform('initial events not older than a future version', '201 200', async (api) => {
    await create(api, 'a');
    const watch = await api.watch(
      `leases?resourceVersion=${FUTURE_VERSION}&timeoutSeconds=1&${INITIAL}`,
    );
    await watch.untilEnd();
  }),
  conform('a name and a label', '201 200 201 200 200', async (api) => {
    const version = await create(api, 'a');
    const query = `fieldSelector=metadata.name%3Da&labelSelector=part%21%3Dx`;
    const watch = await api.watch(`leases?${query}&resourceVersion=${version}`);
    await create(api, 'b');
    await api.mergePatch('leases/a', { metadata: { labels: { part: 'x' } } });
    await api.mergePatch('leases/a', { metadata: { labels: { part: 'y' } } });
    await watch.take(2);
  }),
  conform('all names but one', '201 200 200 201', async (api) => {
    const version = await create(api, 'a');
    const query = `fieldSelector=metadata.name%21%3Da`;
    const watch = await api.watch(`leases?${query}&resourceVersion=${version}`);
    await api.delete('leases/a');
    await create(api, 'b');
    await watch.take(1);
  }),
  conform('a hundred renewals, in order', '201 200', async (api) => {
    let version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}`);
    for (let transitions = 1; transitions <= 100; transitions += 1) {
      const metadata = { resourceVersion: version };
      const patch = { metadata, spec: { leaseTransitions: transitions } };
      version = (await api.mergePatch('leases/a', patch, { unrecorded: true })).body.metadata
        .resourceVersion;
    }
    await watch.take(100);
  }),
  // This case has to wait for one second, because the timeout cannot be observed otherwise.
  conform('ends after timeoutSeconds', '201 200', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}&timeoutSeconds=1`);
    await watch.untilEnd();
  }),
  ...conformEach<string>(
    {
      '500': {
        'resourceVersion that is not a number': 'resourceVersion=newest',
        'resourceVersion that is negative': 'resourceVersion=-1',
      },
      '422': {
        'resourceVersionMatch alone': 'resourceVersionMatch=NotOlderThan',
        'resourceVersionMatch Exact':
          'resourceVersion=1&resourceVersionMatch=Exact&sendInitialEvents=true',
        'sendInitialEvents without a match': 'sendInitialEvents=true',
        'sendInitialEvents that is not a boolean': 'sendInitialEvents=perhaps',
        'a continue token': 'continue=abc',
      },
      '200': {
        'sendInitialEvents without bookmarks':
          'sendInitialEvents=true&resourceVersionMatch=NotOlderThan&timeoutSeconds=1',
      },
      '400': {
        'a label selector that is malformed': 'labelSelector=%3D%3D',
        'a field that is not supported': 'fieldSelector=spec.holderIdentity%3Dme',
        'timeoutSeconds that is not a number': 'timeoutSeconds=soon',
      },
    },
    (api, query) => api.get(`leases?watch=true&${query}`),
  ),
  conform('initial events end with a bookmark', '201 201 200 201', async (api) => {
    await create(api, 'b');
    await create(api, 'a');
    const watch = await api.watch(`leases?${INITIAL}`);
    await watch.until(isBookmark);
    await create(api, 'c');
    await watch.take(1);
  }),
  // Both servers send a bookmark event before they end a watch. The client can resume from the resourceVersion of that
  // bookmark.
  conform('a bookmark before the end', '201 200', async (api) => {
    const version = await create(api, 'a');
    const path = `leases?fieldSelector=metadata.name%3Da&resourceVersion=${version}&allowWatchBookmarks=true&timeoutSeconds=5`;
    // A server that stalls during the last two seconds of a watch skips the bookmark.
    for (let retries = 2; ; retries -= 1) {
      const watch = await api.watch(path, { bookmarks: true });
      // A server sends a bookmark only if the resourceVersion has advanced.
      await api.post('leases', lease(`other-${retries}`), { unrecorded: true });
      try {
        await watch.until(isBookmark);
        return;
      } catch (error) {
        if (retries === 0) throw error;
        api.steps.pop();
      }
    }
  }),
  ...conformEach<string>(
    {
      '201 200': {
        'implicit initial events end with a bookmark': '',
        'implicit initial events from version 0 end with a bookmark': '&resourceVersion=0',
      },
    },
    async (api, query) => {
      await create(api, 'a');
      await seenByCache(api);
      const watch = await api.watch(`leases?allowWatchBookmarks=true${query}`);
      await watch.until(isBookmark);
    },
  ),
  // The server marks the end of the initial events with a bookmark, even if the Lease does not exist. If no event
  // precedes that bookmark, a waiter knows that the Lease does not exist and the lock is free.
  conform('initial events of a Lease that is missing', '201 200 201', async (api) => {
    await create(api, 'other');
    const watch = await api.watch(`leases?fieldSelector=metadata.name%3Da&${INITIAL}`);
    await watch.until(isBookmark);
    await create(api, 'a');
    await watch.take(1);
  }),
  conform('initial events of one Lease', '201 201 200', async (api) => {
    await create(api, 'other');
    await create(api, 'a');
    const watch = await api.watch(`leases?fieldSelector=metadata.name%3Da&${INITIAL}`);
    await watch.until(isBookmark);
  }),
  conform('initial events not older than a version', '201 200', async (api) => {
    const version = await create(api, 'a');
    const watch = await api.watch(`leases?resourceVersion=${version}&${INITIAL}`);
    await watch.until(isBookmark);
  }),
]);
