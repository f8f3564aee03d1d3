import { about, type Case, conform, conformEach } from '../case.ts';
import type { RecordingClient } from '../recording-client.ts';
import { HELD, lease } from '../objects.ts';

const TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io';
const PARTIAL = 'application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io';
const PARTIAL_LIST = 'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io';

async function two(api: RecordingClient): Promise<void> {
  await api.post('leases', lease('a', HELD, { labels: { role: 'lock' } }));
  await api.post('leases', lease('b'));
}

export const representationCases: readonly Case[] = about('represent', [
  ...conformEach<readonly [path: string, accept: string]>(
    {
      '201 201 200': {
        'a Lease as Table': ['leases/a', TABLE],
        'a list as Table': ['leases', TABLE],
        'a Table with whole objects': ['leases?includeObject=Object', TABLE],
        'a Table without objects': ['leases?includeObject=None', TABLE],
        'a page as Table': ['leases?limit=1', TABLE],
        'the Accept header of kubectl': ['leases', `${TABLE},application/json`],
        'a Lease as PartialObjectMetadata': ['leases/a', PARTIAL],
        'a list as PartialObjectMetadataList': ['leases', PARTIAL_LIST],
        'as an unknown kind with JSON as fallback': [
          'leases/a',
          'application/json;as=Chair;v=v1;g=meta.k8s.io,application/json',
        ],
        'Accept */*': ['leases/a', '*/*'],
        'the Accept header of a browser': ['leases/a', 'text/html,application/xhtml+xml,*/*;q=0.8'],
      },
      '201 201 400': {
        'a Table with an invalid includeObject': ['leases?includeObject=Half', TABLE],
      },
      '201 201 404': {
        'a missing Lease as Table': ['leases/c', TABLE],
      },
      '201 201 406': {
        'a list as PartialObjectMetadata': ['leases', PARTIAL],
        'a Lease as PartialObjectMetadataList': ['leases/a', PARTIAL_LIST],
        'as an unknown kind': ['leases', 'application/json;as=Chair;v=v1;g=meta.k8s.io'],
        'as HTML': ['leases/a', 'text/html'],
        'Accept application/*': ['leases/a', 'application/*'],
      },
    },
    async (api, [path, accept]) => {
      await two(api);
      await api.get(path, { headers: { accept } });
    },
  ),
  conform('a created Lease as Table', '201', (api) =>
    api.post('leases', lease('a', HELD), { headers: { accept: TABLE } }),
  ),
  conform('a patched Lease as PartialObjectMetadata', '201 201 200', async (api) => {
    await two(api);
    const patch = { metadata: { annotations: { a: 'b' } } };
    await api.mergePatch('leases/a', patch, { headers: { accept: PARTIAL } });
  }),
  conform('an empty list as Table', '200 200', async (api) => {
    await api.get('leases', { headers: { accept: TABLE } });
    await api.get('configmaps', { headers: { accept: `${TABLE},application/json` } });
  }),
]);
