import { about, type Case, conform, conformEach } from '../case.ts';
import { HELD, lease, RENEWED } from '../objects.ts';

export const specCases: readonly Case[] = about('spec', [
  // Each spec is sent by POST, PUT, merge patch and strategic patch.
  ...conformEach<Readonly<Record<string, unknown>>>(
    {
      '201 201 200 200 200': {
        'duration 1': { leaseDurationSeconds: 1 },
        'duration 2147483647': { leaseDurationSeconds: 2_147_483_647 },
        'transitions 0': { leaseTransitions: 0 },
        // client-go releases a Lease by setting holderIdentity to "", and older clients set it to null. Both mean that
        // the Lease is free.
        'empty holder': { holderIdentity: '' },
        'holder null': { holderIdentity: null },
        'time of 6 digits': { renewTime: '2024-05-06T07:08:09.123456Z' },
        'time of 6 zeros': { renewTime: '2024-05-06T07:08:09.000000Z' },
        'time of another zone': { renewTime: '2024-05-06T07:08:09.123456+02:00' },
        'time of the year 9999': { renewTime: '9999-12-31T23:59:59.999999Z' },
        'time before 1970': { renewTime: '1969-12-31T23:59:59.999999Z' },
        'time that is null': { renewTime: null },
        // These fields are behind a disabled feature gate. The server drops their values, but still lists the fields in
        // managedFields. An entry in managedFields therefore does not prove that a field is set.
        strategy: { strategy: 'OldestEmulationVersion' },
        'preferred holder': { preferredHolder: 'other' },
        'strategy and preferred holder': { strategy: 'a.b/c', preferredHolder: 'other' },
      },
      '422 201 422 422 422': {
        'duration 0': { leaseDurationSeconds: 0 },
        'negative duration': { leaseDurationSeconds: -1 },
        'negative transitions': { leaseTransitions: -1 },
        'two invalid fields': { leaseTransitions: -1, leaseDurationSeconds: 0 },
      },
      '400 201 400 422 422': {
        // The value does not fit into an int32. With a strategic patch, the value overflows. With the other write
        // methods, the server fails to parse the value.
        'duration 2147483648': { leaseDurationSeconds: 2_147_483_648 },
        'duration with a fraction': { leaseDurationSeconds: 1.5 },
        'duration as text': { leaseDurationSeconds: '15' },
        'transitions as text': { leaseTransitions: 'many' },
        'holder that is a number': { holderIdentity: 7 },
        'holder that is an object': { holderIdentity: {} },
        // Times in a Lease need exactly six fractional digits. `Date.toISOString()` writes only three, so the server
        // would reject a renewal with such a time.
        'time without a fraction': { renewTime: '2024-05-06T07:08:09Z' },
        'time of 3 digits': { renewTime: '2024-05-06T07:08:09.123Z' },
        'time of 7 digits': { renewTime: '2024-05-06T07:08:09.1234567Z' },
        'time of 9 digits': { renewTime: '2024-05-06T07:08:09.123456789Z' },
        'time without a zone': { renewTime: '2024-05-06T07:08:09.123456' },
        'time in lower case': { renewTime: '2024-05-06t07:08:09.123456z' },
        'time of a day that does not exist': { renewTime: '2024-02-30T07:08:09.123456Z' },
        'time that is garbage': { renewTime: 'now' },
        'time that is empty': { renewTime: '' },
        'time that is a number': { renewTime: 1_714_979_289 },
      },
    },
    async (api, spec) => {
      await api.post('leases', lease('made', spec));
      const { body } = await api.post('leases', lease('a', HELD));
      const { resourceVersion, uid } = body.metadata;
      await api.put('leases/a', lease('a', { ...HELD, ...spec }, { resourceVersion, uid }));
      await api.mergePatch('leases/a', { spec });
      await api.strategicPatch('leases/a', { spec });
    },
  ),
  ...conformEach<unknown>(
    { '400': { 'that is a string': 'held', 'that is a list': [] } },
    async (api, spec) => api.post('leases', { ...lease('a'), spec }),
  ),
  conform('field names with different capitalization', '201', (api) =>
    api.post('leases', lease('a', { HolderIdentity: 'me', RENEWTIME: RENEWED })),
  ),
  conform('a duplicate field', '201 400', async (api) => {
    const text =
      '{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"},' +
      '"spec":{"holderIdentity":"one","holderIdentity":"two"}}';
    await api.post('leases', text);
    await api.post('leases?fieldValidation=Strict', text.replace('"a"', '"b"'));
  }),
  conform('unknown fields, by default', '201', (api) =>
    api.post('leases', { ...lease('a', { ...HELD, surprise: 1 }), more: true }),
  ),
  ...conformEach<string>(
    { '201': { 'unknown fields, Ignore': 'Ignore', 'unknown fields, Warn': 'Warn' } },
    async (api, validation) =>
      api.post(`leases?fieldValidation=${validation}`, lease('a', { ...HELD, surprise: 1 })),
  ),
  conform('unknown fields, Strict', '400', async (api) => {
    const path = 'leases?fieldValidation=Strict';
    await api.post(path, { ...lease('a', { ...HELD, surprise: 1 }), more: true });
  }),
  conform('unknown fields, an invalid fieldValidation value', '422', (api) =>
    api.post('leases?fieldValidation=Maybe', lease('a', HELD)),
  ),
  conform('unknown fields in PUT, Strict', '201 400', async (api) => {
    await api.post('leases', lease('a', HELD));
    await api.put('leases/a?fieldValidation=Strict', lease('a', { ...HELD, surprise: 1 }));
  }),
  conform('unknown fields in a merge patch, Strict and Warn', '201 422 200 200', async (api) => {
    await api.post('leases', lease('a', HELD));
    await api.mergePatch('leases/a?fieldValidation=Strict', { spec: { surprise: 1 } });
    await api.mergePatch('leases/a?fieldValidation=Warn', { spec: { surprise: 1 } });
    await api.mergePatch('leases/a', { spec: { surprise: 1 } });
  }),
]);
