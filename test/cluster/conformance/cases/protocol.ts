import { about, type Case, conform, conformEach } from '../case.ts';
import { HELD, lease, type ApiObject } from '../objects.ts';

const GROUP = '/apis/coordination.k8s.io/v1';

/** Compares only field names and types, because the values differ between the servers. */
function keysOf(body: ApiObject): unknown {
  return Object.fromEntries(Object.entries(body).map(([key, value]) => [key, typeof value]));
}

interface Resource {
  readonly name: string;
  readonly verbs: readonly string[];
}

/**
 * Returns a function that selects the named resources from a discovery response. It drops `storageVersionHash`, which
 * only kube-apiserver sets.
 */
function served(names: readonly string[]): (body: ApiObject) => unknown {
  return (body) => {
    const resources = (body.resources as Resource[] | undefined) ?? [];
    return {
      ...body,
      resources: names.map((name) => {
        const found = resources.find((resource) => resource.name === name);
        return found && { ...found, storageVersionHash: undefined };
      }),
    };
  };
}

export const protocolCases: readonly Case[] = [
  ...about('path', [
    ...conformEach<string>(
      {
        '404': {
          unknown: '/nowhere',
          'unknown group': '/apis/nowhere.example/v1',
          'unknown version': '/apis/coordination.k8s.io/v7/leases',
          'unknown resource': `${GROUP}/chairs`,
          'unknown resource in a namespace': `${GROUP}/namespaces/default/chairs`,
          'unknown subresource': `${GROUP}/namespaces/default/leases/a/status`,
          'resource of another group': '/api/v1/namespaces/default/leases',
          'object without its namespace': `${GROUP}/leases/a`,
          'two slashes': `${GROUP}//leases`,
        },
        '200': {
          'slash at the end': `${GROUP}/namespaces/default/leases/`,
        },
      },
      async (api, path) => api.get(path),
    ),
  ]),
  ...about('method', [
    conform('not allowed', '405 405 405 405 405', async (api) => {
      await api.post('leases/a', lease('a'));
      await api.put('leases', lease('a'));
      await api.send('OPTIONS', 'leases/a');
      await api.post('/version', {});
      await api.delete('/api/v1/namespaces');
    }),
    conform('HEAD', '201 405', async (api) => {
      await api.post('leases', lease('a'));
      await api.send('HEAD', 'leases/a');
    }),
    conform('POST across namespaces', '405', (api) =>
      api.post(`${GROUP}/leases`, lease('a', HELD, { namespace: api.namespace })),
    ),
  ]),
  ...about('body', [
    ...conformEach<readonly [body: string, contentType: string]>(
      {
        '400': {
          'malformed JSON': ['{"metadata":', 'application/json'],
          'plain text': ['hello', 'application/json'],
          empty: ['', 'application/json'],
          'a list': ['[]', 'application/json'],
          'two JSON documents': ['{}{}', 'application/json'],
        },
        '422': {
          // The server treats the body `null` as an empty object, which then fails validation.
          null: ['null', 'application/json'],
        },
        '415': {
          'an unsupported type': ['{}', 'text/plain'],
          'a type that is malformed': ['{}', ';;'],
          'a patch type': ['{}', 'application/merge-patch+json'],
        },
        '201': {
          'a type with a charset': [JSON.stringify(lease('a')), 'application/json; charset=utf-8'],
        },
      },
      async (api, [body, contentType]) => {
        await api.post('leases', body, { headers: { 'content-type': contentType } });
      },
    ),
    conform('of 4 MiB', '413 404', async (api) => {
      const large = 'x'.repeat(4 * 1024 * 1024);
      await api.post('leases', lease('a', { holderIdentity: large }));
      await api.get('leases/a');
    }),
    conform('nested deeply', '400', (api) =>
      api.post('leases', `{"spec":${'['.repeat(20_000)}${']'.repeat(20_000)}}`),
    ),
  ]),
  ...about('authentication', [
    conform('an unknown token', '401 401 401 401', async (api) => {
      await api.get('leases', { token: 'wrong' });
      await api.get('/version', { token: 'wrong' });
      await api.get('/healthz', { token: 'wrong' });
      await api.get('leases?watch=true', { token: 'wrong' });
    }),
    conform('a token that looks like a JWT', '401', (api) =>
      api.get('leases', { token: 'eyJhbGciOiJSUzI1NiJ9.e30.c2ln' }),
    ),
  ]),
  ...about('health', [
    conform('healthz, livez and readyz', '200 200 200 200', async (api) => {
      await api.get('/healthz');
      await api.get('/livez');
      await api.get('/readyz');
      await api.get('/healthz/ping');
    }),
  ]),
  ...about('version', [
    conform('the fields of /version', '200', (api) => api.get('/version', { compare: keysOf })),
  ]),
  ...about('discovery', [
    conform('/api', '200', (api) =>
      api.get('/api', { compare: ({ kind, versions }) => ({ kind, versions }) }),
    ),
    conform('the API groups that both servers have', '200', async (api) => {
      const names = ['authorization.k8s.io', 'coordination.k8s.io', 'events.k8s.io'];
      interface Group {
        readonly name: string;
        readonly preferredVersion: unknown;
      }
      await api.get('/apis', {
        compare: ({ kind, apiVersion, groups }) => ({
          kind,
          apiVersion,
          groups: (groups as Group[])
            .filter(({ name }) => names.includes(name))
            .map(({ name, preferredVersion }) => ({ name, preferredVersion }))
            .sort((a, b) => (a.name < b.name ? -1 : 1)),
        }),
      });
    }),
    conform('coordination.k8s.io', '200 200', async (api) => {
      await api.get(GROUP, { compare: served(['leases']) });
      await api.get('/apis/coordination.k8s.io', {
        compare: ({ kind, apiVersion, name, preferredVersion }) => {
          return { kind, apiVersion, name, preferredVersion };
        },
      });
    }),
    conform('the core group', '200', async (api) => {
      const names = ['namespaces', 'pods', 'pods/status', 'events', 'configmaps', 'services'];
      await api.get('/api/v1', { compare: served(names) });
    }),
    conform('events.k8s.io', '200', (api) =>
      api.get('/apis/events.k8s.io/v1', { compare: served(['events']) }),
    ),
    conform('authorization.k8s.io', '200', async (api) => {
      const names = ['selfsubjectaccessreviews', 'selfsubjectrulesreviews'];
      await api.get('/apis/authorization.k8s.io/v1', { compare: served(names) });
    }),
  ]),
];
