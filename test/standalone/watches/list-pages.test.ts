import { createServer } from 'node:http';
import { describe, expect, it } from 'vitest';
import { collect } from '../../../src/kube/informer/collection.ts';
import { errorOf } from '../../../src/kube/status-error.ts';
import { LineSplitter } from '../../../src/kube/transport/line-splitter.ts';
import { listen, transportTo } from '../support/local-server.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/** The JSON of an object that fills etcd's 1.5 MiB with characters that need escaping. */
const LARGEST = 9 * MIB;

const times = (count: number, bytes: number): number[] => Array<number>(count).fill(bytes);

/** Lists objects of these sizes through the real transport. */
async function list(sizes: readonly number[]) {
  const limits: number[] = [];
  const server = createServer((request, response) => {
    const query = new URL(request.url ?? '', 'http://localhost').searchParams;
    const [from, limit] = [Number(query.get('continue')), Number(query.get('limit'))];
    limits.push(limit);
    const to = Math.min(from + limit, sizes.length);
    const metadata = { resourceVersion: '1', continue: to < sizes.length ? String(to) : '' };
    response.write(`{"metadata":${JSON.stringify(metadata)},"items":[`);
    const writeFrom = (index: number): void => {
      if (index === to) return void response.end(']}');
      const item = `{"metadata":{"resourceVersion":"${index}"},"data":"${'x'.repeat(sizes[index] ?? 0)}"}`;
      response.write(index === from ? item : `,${item}`, (error) => {
        if (!error) writeFrom(index + 1);
      });
    };
    writeFrom(from);
  });
  const transport = transportTo(await listen(server));
  const pages: { readonly objects: number; readonly bytes: number }[] = [];
  const request = transport.request.bind(transport);
  transport.request = async <T>(sent: Parameters<typeof request>[0]) => {
    const outcome = await request<T>(sent);
    if (outcome.kind !== 'done') return outcome;
    const { items } = outcome.body as { items: { data: string }[] };
    const bytes = items.reduce((sum, { data }) => sum + data.length, 0);
    pages.push({ objects: items.length, bytes });
    return outcome;
  };
  const outcome = await collect(transport, { path: '/pods' }, ({ metadata }) =>
    Number(metadata.resourceVersion),
  );
  return { outcome, limits, pages };
}

describe('a paged list', () => {
  it('requests 500 objects of an ordinary size at a time', async () => {
    expect((await list(times(1_600, 6 * KIB))).limits).toEqual([500, 500, 500, 500]);
  });

  it.each([
    ['large objects', times(500, 140 * KIB)],
    ['large objects after small ones', [...times(700, KIB), ...times(20, MIB)]],
    ['the largest objects among small ones', [KIB, LARGEST, LARGEST, ...times(50, KIB)]],
  ])(
    'returns %s once each, in pages of at most 8 MiB or one object',
    { tags: 'long' },
    async (_, sizes) => {
      const { outcome, pages } = await list(sizes);
      expect(outcome).toMatchObject({ body: { items: [...sizes.keys()] } });
      expect(pages.filter(({ objects, bytes }) => objects > 1 && bytes > 8 * MIB)).toEqual([]);
    },
  );

  it(
    'abandons few pages, and returns to full pages after the large objects',
    { tags: 'long' },
    async () => {
      const { limits, pages } = await list([...times(30, MIB), ...times(2_000, 100)]);
      expect(limits.length - pages.length).toBeLessThanOrEqual(3);
      expect(limits.at(-1)).toBe(500);
    },
  );

  it(
    'blames the size, and not the network, if even one object is too large',
    { tags: 'long' },
    async () => {
      const { outcome, limits } = await list([65 * MIB]);
      expect(limits).toEqual([500, 63, 8, 1]);
      expect(outcome.kind !== 'done' && errorOf(outcome, 'list Pods').message).toMatch(
        /^cannot list Pods: the response is too large, over 64 MiB; look for very large objects/,
      );
    },
  );
});

it('a watch accepts an event with the largest object', () => {
  const splitter = new LineSplitter();
  splitter.push(Buffer.alloc(LARGEST, 'x'));
  expect(splitter.push(Buffer.from('\n')).map(({ length }) => length)).toEqual([LARGEST]);
});
