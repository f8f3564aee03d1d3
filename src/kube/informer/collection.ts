import { unlessThrown } from '../../util/errors.ts';
import { isObject } from '../../util/json-fields.ts';
import { noResponse, type Outcome } from '../outcome.ts';
import { ResponseTooLargeError } from '../transport/read-body.ts';
import type { Requests } from '../transport/requests.ts';
import { PageSize } from './page-size.ts';

/** All objects of a kind, in one namespace or in all. */
export interface Collection {
  /** The API path, such as `/api/v1/namespaces/default/pods`. */
  readonly path: string;
  /** A label selector; all objects if undefined. */
  readonly selector?: string | undefined;
}

/** Only lists take a field selector. */
interface ListedCollection extends Collection {
  readonly fieldSelector?: string | undefined;
}

/** The fields that every listed Kubernetes object has. */
export interface Listable {
  readonly metadata: { readonly resourceVersion?: string };
}

/** The result of a list: a consistent snapshot of the transformed objects. */
export interface ListResult<Item> {
  readonly items: readonly Item[];
  /** The API server's time when it returned the first page, in milliseconds since the epoch. */
  readonly serverTime: number | undefined;
  readonly resourceVersion: string;
}

const PAGE_DEADLINE_MS = 30_000;
/** Maximum number of times a list is restarted because its resourceVersion was compacted. */
const MAX_RESTARTS = 3;
export const GONE = 410;

/**
 * Lists objects in pages, which {@link PageSize} bounds. Calls `keep` on each object and stores only the result, so
 * the full objects are never all in memory. Drops an object if `keep` returns undefined.
 */
export async function collect<Item>(
  requests: Requests,
  collection: ListedCollection,
  keep: (item: Listable) => Item | undefined,
  signal?: AbortSignal,
): Promise<Outcome<ListResult<Item>>> {
  for (let restarts = 0; ; restarts += 1) {
    const outcome = await collectOnce(requests, collection, keep, signal);
    const isExpired = outcome.kind === 'refused' && outcome.status === GONE;
    if (!isExpired || restarts === MAX_RESTARTS) return outcome;
  }
}

async function collectOnce<Item>(
  requests: Requests,
  { path, selector, fieldSelector }: ListedCollection,
  keep: (item: Listable) => Item | undefined,
  signal: AbortSignal | undefined,
): Promise<Outcome<ListResult<Item>>> {
  const items: Item[] = [];
  let serverTime: number | undefined;
  let from: string | undefined;
  const size = new PageSize();
  for (;;) {
    let bytes = 0;
    const outcome = await requests.request<unknown>({
      method: 'GET',
      path,
      query: {
        limit: String(size.limit),
        ...(selector === undefined ? {} : { labelSelector: selector }),
        ...(fieldSelector === undefined ? {} : { fieldSelector }),
        ...(from === undefined ? {} : { continue: from }),
      },
      deadline: PAGE_DEADLINE_MS,
      signal,
      maxResponseBytes: size.maxBytes,
      onResponseBytes: (received) => (bytes = received),
    });
    const isTooLarge = outcome.kind === 'unknown' && outcome.error instanceof ResponseTooLargeError;
    if (isTooLarge && size.shrink()) continue;
    if (outcome.kind !== 'done') return outcome;
    serverTime ??= outcome.serverTime;
    try {
      const { resourceVersion, next, ...page } = pageOf(outcome.body);
      for (const item of page.items) {
        const kept = keep(item);
        if (kept !== undefined) items.push(kept);
      }
      if (!next) return { kind: 'done', body: { items, serverTime, resourceVersion }, serverTime };
      if (next === from) throw new Error('a paginated list returned the same continue token twice');
      from = next;
      size.adapt(page.items.length, bytes);
    } catch (error) {
      return noResponse(error);
    }
  }
}

/** Returns the current resourceVersion of the collection, or undefined if it cannot be read. Sends one GET. */
export async function currentVersion(
  requests: Requests,
  { path, selector }: Collection,
  signal: AbortSignal,
): Promise<string | undefined> {
  const query = { limit: '1', ...(selector === undefined ? {} : { labelSelector: selector }) };
  const outcome = await requests.request({ method: 'GET', path, query, signal });
  if (outcome.kind !== 'done') return undefined;
  return unlessThrown(() => pageOf(outcome.body).resourceVersion);
}

/** Validates one page of a list. `next` is the continue token, which is empty on the last page. */
function pageOf(body: unknown) {
  const { metadata, items } = body as { metadata?: unknown; items?: unknown };
  if (!isObject(metadata) || !(items === null || Array.isArray(items))) {
    throw new Error('the response is not a list');
  }
  const { resourceVersion, continue: next = '' } = metadata;
  if (typeof resourceVersion !== 'string' || typeof next !== 'string') {
    throw new Error('the list has no valid resourceVersion');
  }
  const listed: readonly unknown[] = items ?? [];
  if (!listed.every(isListable)) throw new Error('the list contains an invalid item');
  return { items: listed, resourceVersion, next };
}

function isListable(item: unknown): item is Listable {
  return isObject(item) && isObject(item.metadata);
}
