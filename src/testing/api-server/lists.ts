import { jsonProblem } from './body.ts';
import { isJsonObject, type KubeObject } from './object.ts';
import type { ListOptions } from './options.ts';
import type { ListPage } from './representation.ts';
import type { Resource } from './resources.ts';
import { parseFieldSelector, parseLabelSelector } from './selectors.ts';
import { badRequest, expired, StatusError, versionTooLarge } from './api-status.ts';
import { keyOf, type Context, type Store } from './object-store.ts';

/** The objects that a list or a watch selects. */
export interface Selection {
  readonly resource: Resource;
  /** The common prefix of the selected store keys: `namespace/`, or empty for all namespaces. */
  readonly prefix: string;
  /** The store key of the object, if the request selects a single object by name. */
  readonly key: string | undefined;
  /** Whether a name, label selector or field selector restricts the selection. */
  readonly narrowed: boolean;
  matches(object: KubeObject): boolean;
}

export function select(
  resource: Resource,
  namespace: string | undefined,
  name: string | undefined,
  options: Pick<ListOptions, 'labelSelector' | 'fieldSelector'>,
): Selection {
  const labels = parseLabelSelector(options.labelSelector);
  const fields = parseFieldSelector(options.fieldSelector, resource);
  const byName = fields.find(({ field, equal }) => field === 'metadata.name' && equal)?.value;
  const only = name ?? byName;
  const prefix = namespace === undefined ? '' : `${namespace}/`;
  const isInOnePlace = namespace !== undefined || !resource.namespaced;
  return {
    resource,
    prefix,
    key: only !== undefined && isInOnePlace ? `${prefix}${only}` : undefined,
    narrowed: labels !== undefined || fields.length > 0 || name !== undefined,
    matches(object) {
      if (name !== undefined && object.metadata.name !== name) return false;
      for (const { field, equal, value } of fields) {
        if ((resource.fields[field]?.(object) === value) !== equal) return false;
      }
      return labels?.(object.metadata.labels ?? {}) ?? true;
    },
  };
}

/** Returns the objects in the selection's key range at `revision`. The caller still has to apply the selectors. */
export function selected(store: Store, selection: Selection, revision: bigint): KubeObject[] {
  const { key, prefix, resource } = selection;
  const { storage } = resource;
  if (key === undefined || revision !== store.version) {
    return store.listAtVersion(revision, storage, prefix);
  }
  const object = store.get(storage, key);
  return object ? [object] : [];
}

const CONTINUE_EXPIRED =
  'The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list.';

/**
 * A decoded continue token. The list resumes after the key `after`, at `revision`. A revision of -1 means the current
 * revision.
 */
interface Continuation {
  readonly revision: bigint;
  readonly after: string;
}

/** Handles a list request. Returns the selected objects, or one page of them if the request has a limit. */
export function list({ store }: Context, selection: Selection, options: ListOptions): ListPage {
  const from = options.continueFrom === '' ? undefined : readToken(options.continueFrom);
  if (from && options.resourceVersion !== '' && options.resourceVersion !== '0') {
    throw badRequest('specifying resource version is not allowed when using continue');
  }
  if (from && from.revision > 0 && from.revision < store.compactedVersion) {
    // The error includes a token to continue at the current revision.
    const next = { continue: writeToken({ revision: -1n, after: from.after }) };
    throw new StatusError(410, 'Expired', CONTINUE_EXPIRED, undefined, next);
  }
  const relativeKey = (object: KubeObject): string => keyOf(object).slice(selection.prefix.length);
  const revision = from && from.revision > 0 ? from.revision : wantedRevision(store, options);
  const rest = selected(store, selection, revision).filter(
    (object) => from === undefined || relativeKey(object) > from.after,
  );
  // With `resourceVersion=0`, kube-apiserver serves the list from its cache and ignores `limit`.
  const isCached = options.resourceVersion === '0' && options.resourceVersionMatch === '';
  const limit = isCached ? 0 : options.limit;
  const found = rest.filter((object) => selection.matches(object));
  const objects = limit > 0 ? found.slice(0, limit) : found;
  const resourceVersion = String(revision);
  const last = objects.at(-1);
  // Return a continue token if any object follows, even if that object does not match the selectors. So the last page
  // may be empty.
  if (limit === 0 || objects.length < limit || last === undefined || last === rest.at(-1)) {
    return { objects, resourceVersion };
  }
  return {
    objects,
    resourceVersion,
    continueFrom: writeToken({ revision, after: relativeKey(last) }),
    remaining: selection.narrowed ? undefined : found.length - objects.length,
  };
}

function wantedRevision(store: Store, options: ListOptions): bigint {
  const requested = parseVersion(options.resourceVersion, (why) =>
    badRequest(`invalid resource version: ${why}`),
  );
  if (requested > store.version) throw versionTooLarge(requested, store.version);
  const isExact =
    options.resourceVersionMatch === 'Exact' ||
    (options.resourceVersionMatch === '' && options.limit > 0 && requested > 0);
  if (!isExact) return store.version;
  if (requested < store.compactedVersion) {
    throw expired('The resourceVersion for the provided list is too old.');
  }
  return requested;
}

/** Parses a resourceVersion; 0 if there is none. */
export function parseVersion(
  text: string,
  problem: (why: string) => Error = (why) => new StatusError(500, undefined, why),
): bigint {
  if (/^\d*$/.test(text)) return BigInt(text);
  const shown = JSON.stringify(text);
  throw problem(
    `resourceVersion: Invalid value: ${shown}: strconv.ParseUint: parsing ${shown}: invalid syntax`,
  );
}

const TOKEN_VERSION = 'meta.k8s.io/v1';

function writeToken({ revision, after }: Continuation): string {
  const start = JSON.stringify(`/${after}\u0000`);
  const token = `{"v":"${TOKEN_VERSION}","rv":${revision},"start":${start}}`;
  return Buffer.from(token).toString('base64url');
}

function readToken(text: string): Continuation {
  const problem = (why: string): Error =>
    badRequest(`invalid continue token: continue key is not valid: ${why}`);
  const decoded = Buffer.from(text, 'base64url');
  const why = jsonProblem(decoded.toString('latin1'));
  if (why !== '') throw problem(why);
  const json = decoded.toString('utf8');
  const token: unknown = JSON.parse(json);
  const { v, start } = isJsonObject(token) ? token : {};
  // Take the revision's digits from the text, because `JSON.parse` rounds numbers above 2^53.
  const rv = /"rv"\s*:\s*(-?\d+)\s*[,}]/.exec(json)?.[1];
  if (v !== TOKEN_VERSION) throw problem('server does not recognize this encoded version');
  if (rv === undefined || typeof start !== 'string' || !start.startsWith('/')) {
    throw problem('encoded start key empty');
  }
  return { revision: BigInt(rv), after: start.slice(1).replace(/\u0000$/, '') };
}
