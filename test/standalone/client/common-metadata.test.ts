import { expect, test } from 'vitest';
import { commonMetadata, withCommonMetadata } from '../../../src/kube/common-metadata.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';

test.each([
  ['', {}],
  ['owner=billing', { owner: 'billing' }],
  [' a.example.com/b = c , d=,\n', { 'a.example.com/b': 'c', d: '' }],
  ['link=https://example.com/?a=b', { link: 'https://example.com/?a=b' }],
  ['{"contact":"a, b"}', { contact: 'a, b' }],
])('reads the variable %j', (text, annotations) => {
  expect(commonMetadata({}, { LEASEHOLD_ANNOTATIONS: text })).toEqual({ labels: {}, annotations });
});

test('an option adds to the variable, and overrides the same key', () => {
  const { labels } = commonMetadata(
    { labels: { a: 'option' } },
    { LEASEHOLD_LABELS: 'a=env,b=env' },
  );
  expect(labels).toEqual({ a: 'option', b: 'env' });
});

test.each([
  ['owner', 'write key=value pairs'],
  ['{owner: billing}', 'or a JSON object'],
  ['{"replicas":3}', 'must be a string'],
  ['the owner=billing', 'is not a key'],
  ['owner=team billing', 'at most 63 letters'],
  ['leasehold.dev/role=lock', 'reserves the key'],
  ['holder.leasehold.dev/x=y', 'reserves the key'],
])('rejects LEASEHOLD_LABELS=%s', (text, fix) => {
  expect(() => commonMetadata({}, { LEASEHOLD_LABELS: text })).toThrow(
    expect.objectContaining({
      code: 'CONFIGURATION',
      message: expect.stringContaining(fix) as string,
    }),
  );
});

test('connectToServer() adds both to the Leases that it creates', async () => {
  await using server = await ApiServer.start();
  const metadata = { labels: { owner: 'billing' }, annotations: { contact: 'a, b' } };
  await using leasehold = await connectToServer(server, metadata);
  await leasehold.lock('invoices').acquire();
  expect(server.handler.store.list('leases')).toMatchObject([{ metadata }, { metadata }]);
});

test('rejects an option that is no object', () => {
  expect(() => commonMetadata({ labels: 'a=b' as never }, {})).toThrow(
    'the option labels is invalid',
  );
});

test('adds to Leases and Events, but not to reviews', () => {
  const common = commonMetadata({ labels: { owner: 'billing' } }, {});
  const body = { metadata: { name: 'x', labels: { own: 'y' } } };
  for (const path of ['/namespaces/a/leases', '/namespaces/a/events']) {
    expect(withCommonMetadata(common, path, body)).toEqual({
      metadata: { name: 'x', labels: { owner: 'billing', own: 'y' } },
    });
  }
  expect(withCommonMetadata(common, '/selfsubjectrulesreviews', body)).toBe(body);
});
