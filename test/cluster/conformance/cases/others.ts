import { about, type Case, conform } from '../case.ts';
import { configMap, RENEWED, type ApiObject } from '../objects.ts';

const AUTHORIZATION = '/apis/authorization.k8s.io/v1';

function coreEvent(name: string, namespace: string, involved: string): object {
  return {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name },
    involvedObject: {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      name: involved,
      namespace,
    },
    reason: 'LeaderElection',
    message: 'me became leader',
    type: 'Normal',
    source: { component: 'conformance' },
    firstTimestamp: '2024-05-06T07:08:09Z',
    lastTimestamp: '2024-05-06T07:08:09Z',
    count: 1,
  };
}

function newEvent(name: string, namespace: string, regarding: string): object {
  return {
    apiVersion: 'events.k8s.io/v1',
    kind: 'Event',
    metadata: { name },
    eventTime: RENEWED,
    reportingController: 'example.com/conformance',
    reportingInstance: 'conformance-1',
    action: 'Acquire',
    reason: 'LockAcquired',
    regarding: { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', name: regarding, namespace },
    note: 'me took the lock',
    type: 'Normal',
  };
}

function service(name: string, spec: object = {}): object {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name },
    spec: { selector: { app: 'x' }, ports: [{ port: 80 }], ...spec },
  };
}

/** Masks the cluster IPs, which differ between the servers. */
function withoutAddresses(body: ApiObject): unknown {
  if (typeof body.spec !== 'object') return body;
  return { ...body, spec: { ...body.spec, clusterIP: '', clusterIPs: [] } };
}

const ADDRESSES = { compare: withoutAddresses };

export const otherCases: readonly Case[] = [
  ...about('event', [
    conform('of the core group', '201 200 200', async (api) => {
      await api.post('events', coreEvent('a', api.namespace, 'lock'));
      await api.get('events/a');
      await api.mergePatch('events/a', { count: 2, lastTimestamp: '2024-05-06T07:09:09Z' });
    }),
    conform('of events.k8s.io', '201 200', async (api) => {
      await api.post('events.events.k8s.io', newEvent('a', api.namespace, 'lock'));
      await api.get('events.events.k8s.io/a');
    }),
    // The core API group and `events.k8s.io` serve the same Event objects.
    conform('created in one API group and read in the other', '201 200 201 200', async (api) => {
      await api.post('events', coreEvent('a', api.namespace, 'lock'));
      await api.get('events.events.k8s.io/a');
      await api.post('events.events.k8s.io', newEvent('b', api.namespace, 'lock'));
      await api.get('events/b');
    }),
    conform('by field selectors', '201 201 200 200 200 400 200', async (api) => {
      await api.post('events', coreEvent('a', api.namespace, 'lock'));
      await api.post('events', coreEvent('b', api.namespace, 'other'));
      await api.get('events?fieldSelector=involvedObject.name%3Dlock');
      await api.get(
        'events?fieldSelector=involvedObject.kind%3DLease%2CinvolvedObject.name%3Dother',
      );
      await api.get('events?fieldSelector=reason%3DNothing');
      await api.get('events?fieldSelector=message%3Dx');
      await api.get('events.events.k8s.io?fieldSelector=regarding.name%3Dlock');
    }),
    conform('in a different namespace than its object', '422 201', async (api) => {
      await api.post('events', coreEvent('a', 'elsewhere', 'lock'));
      await api.post('events.events.k8s.io', newEvent('b', 'elsewhere', 'lock'));
    }),
    conform('of events.k8s.io that is incomplete', '422 422 422 422', async (api) => {
      const { action: _, ...event } = newEvent('a', api.namespace, 'lock') as { action: string };
      await api.post('events.events.k8s.io', event);
      await api.post('events.events.k8s.io', { ...event, action: 'x', eventTime: null });
      await api.post('events.events.k8s.io', { ...event, action: 'x', type: 'Odd' });
      await api.post('events.events.k8s.io', { ...event, action: 'x', reportingController: '' });
    }),
    conform('a generated name', '201', async (api) => {
      const event = coreEvent('', api.namespace, 'lock');
      await api.post('events', { ...event, metadata: { generateName: 'lock.' } });
    }),
    conform('delete', '201 200 404', async (api) => {
      await api.post('events', coreEvent('a', api.namespace, 'lock'));
      await api.delete('events/a');
      await api.get('events/a');
    }),
    conform('PUT creates, in both groups', '201 200 201 200', async (api) => {
      await api.put('events/a', coreEvent('a', api.namespace, 'lock'));
      await api.get('events/a');
      await api.put('events.events.k8s.io/b', newEvent('b', api.namespace, 'lock'));
      await api.get('events.events.k8s.io/b');
    }),
  ]),
  ...about('config map', [
    conform('create, update, delete', '201 200 409 200 200 200', async (api) => {
      const { body } = await api.post('configmaps', configMap('a', { one: '1' }));
      const { resourceVersion } = body.metadata;
      await api.put('configmaps/a', configMap('a', { two: '2' }, { resourceVersion }));
      await api.put('configmaps/a', configMap('a', { three: '3' }, { resourceVersion }));
      await api.put('configmaps/a', configMap('a', { three: '3' }));
      await api.get('configmaps');
      await api.delete('configmaps/a');
    }),
    conform('watch', '201 200 200 200', async (api) => {
      const { body } = await api.post('configmaps', configMap('a', { one: '1' }));
      const watch = await api.watch(`configmaps?resourceVersion=${body.metadata.resourceVersion}`);
      await api.mergePatch('configmaps/a', { data: { one: '2' } });
      await api.delete('configmaps/a');
      await watch.take(2);
    }),
    conform('PUT does not create', '404 404', async (api) => {
      await api.put('configmaps/a', configMap('a', { one: '1' }));
      await api.get('configmaps/a');
    }),
    conform('an invalid key and a wrong type', '422 400', async (api) => {
      await api.post('configmaps', configMap('a', { 'a b': '1' }));
      await api.post('configmaps', configMap('a', { a: 1 }));
    }),
    conform('immutable', '201 422 200', async (api) => {
      await api.post('configmaps', { ...configMap('a', { one: '1' }), immutable: true });
      await api.mergePatch('configmaps/a', { data: { one: '2' } });
      await api.mergePatch('configmaps/a', { metadata: { labels: { a: 'b' } } });
    }),
    conform('as Table', '201 200', async (api) => {
      await api.post('configmaps', configMap('a', { one: '1', two: '2' }));
      const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
      await api.get('configmaps', { headers: { accept } });
    }),
  ]),
  ...about('service account', [
    conform('create, get and delete', '201 200 200', async (api) => {
      const account = { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'a' } };
      await api.post('serviceaccounts', account);
      await api.get('serviceaccounts/a');
      await api.delete('serviceaccounts/a');
    }),
    conform('PUT does not create', '404 404', async (api) => {
      const account = { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'a' } };
      await api.put('serviceaccounts/a', account);
      await api.get('serviceaccounts/a');
    }),
  ]),
  ...about('service', [
    conform('PUT creates', '201 200', async (api) => {
      await api.put('services/a', service('a'), ADDRESSES);
      await api.get('services/a', ADDRESSES);
    }),
    // Compare only kind and name. When a PUT to `/status` creates a Service, kube-apiserver sets no IP family and no
    // managedFields. The embedded server does not emulate that detail.
    conform('PUT of the status also creates', '201 200', async (api) => {
      const compare = ({ kind, metadata: { name } }: ApiObject): object => ({ kind, name });
      await api.put('services/a/status', service('a'), { compare });
      await api.get('services/a', { compare });
    }),
    conform('create, get and delete', '201 200 200', async (api) => {
      await api.post('services', service('a'), ADDRESSES);
      await api.get('services/a', ADDRESSES);
      await api.delete('services/a', undefined, ADDRESSES);
    }),
    conform('patching the selector', '201 200', async (api) => {
      await api.post('services', service('a'), ADDRESSES);
      await api.mergePatch('services/a', { spec: { selector: { role: 'leader' } } }, ADDRESSES);
    }),
    conform('headless', '201', (api) => api.post('services', service('a', { clusterIP: 'None' }))),
    conform('invalid names and ports', '201 422 422 422', async (api) => {
      await api.post('services', service('1a'), ADDRESSES);
      await api.post('services', service('A'));
      await api.post('services', service('a', { ports: [] }));
      await api.post('services', service('b', { ports: [{ port: 0 }] }));
    }),
  ]),
  ...about('review', [
    conform('SelfSubjectAccessReview', '201', (api) =>
      api.post(
        `${AUTHORIZATION}/selfsubjectaccessreviews`,
        {
          apiVersion: 'authorization.k8s.io/v1',
          kind: 'SelfSubjectAccessReview',
          spec: {
            resourceAttributes: {
              namespace: api.namespace,
              verb: 'create',
              group: 'coordination.k8s.io',
              resource: 'leases',
            },
          },
        },
        { compare: ({ kind, apiVersion, spec, status }) => ({ kind, apiVersion, spec, status }) },
      ),
    ),
    conform('SelfSubjectAccessReview without attributes', '422', (api) =>
      api.post(`${AUTHORIZATION}/selfsubjectaccessreviews`, {
        apiVersion: 'authorization.k8s.io/v1',
        kind: 'SelfSubjectAccessReview',
        spec: {},
      }),
    ),
    conform('SelfSubjectRulesReview', '201', async (api) => {
      await api.post(
        `${AUTHORIZATION}/selfsubjectrulesreviews`,
        {
          apiVersion: 'authorization.k8s.io/v1',
          kind: 'SelfSubjectRulesReview',
          spec: { namespace: api.namespace },
        },
        {
          // Compare only the admin's wildcard rule, because kube-apiserver also returns the default rules that all
          // users have.
          compare: ({ kind, apiVersion, spec, status }) => {
            const { resourceRules, incomplete } = status as {
              resourceRules: { verbs: string[] }[];
              incomplete: boolean;
            };
            const everything = resourceRules.filter(({ verbs }) => verbs.includes('*'));
            return { kind, apiVersion, spec, incomplete, everything };
          },
        },
      );
    }),
    conform('cannot be read back', '405', (api) =>
      api.get(`${AUTHORIZATION}/selfsubjectaccessreviews`),
    ),
  ]),
];
