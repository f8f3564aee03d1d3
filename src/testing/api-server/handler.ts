import type { Clock, Random } from '../../util/clock.ts';
import { apply, APPLY_PATCH } from './apply.ts';
import { readBody } from './body.ts';
import { Controllers } from './controllers.ts';
import { create } from './create.ts';
import { discover } from './discovery.ts';
import { parseInitialVersion } from './initial-version.ts';
import { list, parseVersion, select } from './lists.ts';
import type { KubeObject } from './object.ts';
import { checkTimeout, deleteOptions, listOptions, patchOptions, writeOptions } from './options.ts';
import { patch } from './patch.ts';
import { PROTOBUF, protobufToJson } from './protobuf.ts';
import {
  negotiate,
  represent,
  representList,
  rowObject,
  type Representation,
} from './representation.ts';
import {
  findRoute,
  type ApiAnswer,
  type ApiRequest,
  type ParsedRequest,
  type Result,
  type Route,
  type WatchAnswer,
} from './api-request.ts';
import { review } from './reviews.ts';
import { deleted, methodNotAllowed, notFound, StatusError, versionTooLarge } from './api-status.ts';
import { Store, type Context, type StoreState } from './object-store.ts';
import { Tokens, type UserInfo } from './tokens.ts';
import { remove, replace, routeKey, type Updated } from './update.ts';
import { prepareWatch, WatchHub, type WatchDialect } from './watches.ts';

/**
 * The minimum number of changes that the server keeps. Watches and lists need these changes to start from an older
 * resourceVersion.
 */
const DEFAULT_HISTORY = 10_000;

/** @hidden */
export interface ApiHandlerOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The secret key that signs tokens. */
  readonly tokenKey: string;
  /** The initial state: a snapshot of another handler's store. */
  readonly state?: StoreState | undefined;
  /** The minimum number of changes to keep; the default is 10,000. A watch or list from an older version gets a 410. */
  readonly history?: number | undefined;
  /** The resourceVersion to start at. A higher version in `state` takes precedence. The default is 1. */
  readonly initialResourceVersion?: bigint | string | undefined;
}

/**
 * The API server without a network layer. Requests are handled synchronously. {@link ApiServer} and {@link TestCluster}
 * each create a handler.
 */
export class ApiHandler {
  /** @hidden */
  readonly store: Store;
  /** @hidden */
  readonly tokens: Tokens;
  /** @internal The server or proxy behaviour to emulate for new watches. */
  watchDialect: WatchDialect = 'full';
  /** @internal Called when a client starts to watch a single Lease. */
  onLeaseWatch: ((namespace: string, name: string) => void) | undefined;
  readonly #context: Context;
  readonly #hub: WatchHub;
  readonly #controllers: Controllers;

  /** @hidden The clock and the random source are injected, so that responses are deterministic. */
  constructor(options: ApiHandlerOptions) {
    const { clock, random, state, history = DEFAULT_HISTORY } = options;
    const { initialResourceVersion = 1n } = options;
    const initialRevision = parseInitialVersion(initialResourceVersion, 'initialResourceVersion');
    this.store = new Store(history, state, initialRevision);
    this.tokens = new Tokens(options.tokenKey);
    this.#context = { store: this.store, clock, random };
    this.#hub = new WatchHub(this.store);
    this.#controllers = new Controllers(this.#context);
    this.#controllers.start();
  }

  /** Stops the controllers. */
  close(): void {
    this.#controllers.stop();
  }

  /** The number of open watches. */
  get watches(): number {
    return this.#hub.count;
  }

  /** @internal The time of this server: milliseconds since the epoch. */
  wall(): number {
    return this.#context.clock.wall();
  }

  /** Returns the user who sent a request, or undefined if the token is invalid. */
  authenticate(request: ApiRequest): UserInfo | undefined {
    const token = /^Bearer (.+)$/.exec(request.headers.authorization ?? '')?.[1];
    if (token === undefined) return undefined;
    return this.tokens.userOf(token, this.wall(), (namespace, name, uid) => {
      const pod = this.store.get('pods', `${namespace}/${name}`);
      return pod?.metadata.uid === uid;
    });
  }

  /**
   * Handles one request.
   *
   * @param user - the sender; the default is the owner of the token in the request
   */
  handle(request: ApiRequest, user = this.authenticate(request)): ApiAnswer {
    try {
      return this.#respond(request, user);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return this.#toResponse(
        { status: error.code, body: error.status },
        error.status.details?.retryAfterSeconds,
      );
    }
  }

  #respond(request: ApiRequest, user: UserInfo | undefined): ApiAnswer {
    if (!user) throw new StatusError(401, 'Unauthorized', 'Unauthorized');
    const call = parseRequest(request, user);
    const found = discover(call) ?? review(this.#context, this.tokens, call);
    if (found) return this.#toResponse(found);
    const route = findRoute(call.path);
    if (route === undefined) {
      return this.#toResponse({ status: 404, body: '404 page not found\n' });
    }
    if (route === 'unknown') {
      const message = 'the server could not find the requested resource';
      throw new StatusError(404, 'NotFound', message, {});
    }
    return this.#route(call, route);
  }

  #route(call: ParsedRequest, route: Route): ApiAnswer {
    const { query } = call;
    const { resource, name } = route;
    if (!isAllowed(call.method, route)) throw methodNotAllowed();
    const isRead = call.method === 'GET';
    const isWatch = isRead && (route.watch || (name === undefined && listOptions(query).watch));
    const form = negotiate(call.headers.accept);
    const as = { resource, form, rowObject: rowObject(query, form) };
    if (isWatch) return this.#watch(call, route, as);
    checkTimeout(query);
    return this.#toResponse(this.#result(call, route, as));
  }

  #result(call: ParsedRequest, route: Route, as: Representation): Result {
    const isCollection = route.name === undefined;
    switch (call.method) {
      case 'GET':
        return isCollection ? this.#list(call, route, as) : this.#get(call, route, as);
      case 'POST':
      case 'PUT':
        return this.#store(call, route, as);
      case 'PATCH':
        return this.#patch(call, route, as);
      default:
        return isCollection ? this.#deleteAll(call, route, as) : this.#delete(call, route, as);
    }
  }

  #get({ query }: ParsedRequest, route: Route, as: Representation): Result {
    const requested = parseVersion(query.get('resourceVersion') ?? '');
    if (requested > this.store.version) throw versionTooLarge(requested, this.store.version);
    return { status: 200, body: this.#represent(this.#existing(route), as) };
  }

  #list({ query }: ParsedRequest, route: Route, as: Representation): Result {
    const options = listOptions(query);
    const selection = select(route.resource, route.namespace, undefined, options);
    const part = list(this.#context, selection, options);
    return { status: 200, body: representList(part, as, this.wall()) };
  }

  #watch({ query }: ParsedRequest, route: Route, as: Representation): WatchAnswer {
    const options = listOptions(query, true);
    const { resource, namespace, name } = route;
    const selection = select(resource, namespace, name, options);
    const dialect = this.watchDialect;
    const open = prepareWatch(this.#context, this.#hub, { selection, options, as, dialect });
    if (resource.storage === 'leases' && namespace !== undefined && selection.key !== undefined) {
      this.onLeaseWatch?.(namespace, selection.key.slice(selection.prefix.length));
    }
    return { status: 200, headers: this.#headers('application/json'), open };
  }

  /** Handles POST and PUT. */
  #store(call: ParsedRequest, route: Route, as: Representation): Result {
    const { query, headers, body } = call;
    const { resource, namespace } = route;
    const isNew = call.method === 'POST';
    const kind = isNew ? 'CreateOptions' : 'UpdateOptions';
    const options = writeOptions(query, kind, headers['user-agent'] ?? '');
    const sent = readBody(body, headers['content-type'], resource, options.fieldValidation);
    const written = isNew
      ? { object: create(this.#context, resource, namespace, sent.object, options), created: true }
      : replace(this.#context, route, sent.object, options);
    return { ...this.#written(written, as), warnings: sent.warnings };
  }

  #patch(call: ParsedRequest, route: Route, as: Representation): Result {
    const type = (call.headers['content-type'] ?? '').split(';')[0]?.trim() ?? '';
    const agent = call.headers['user-agent'] ?? '';
    const options = patchOptions(call.query, agent, type === APPLY_PATCH);
    if (type === APPLY_PATCH) {
      return this.#written(apply(this.#context, route, call.body, options), as);
    }
    const { object, warnings } = patch(this.#context, route, call.body, type, options);
    return { ...this.#written({ object, created: false }, as), warnings };
  }

  #written({ object, created }: Updated, as: Representation): Result {
    return { status: created ? 201 : 200, body: this.#represent(object, as) };
  }

  #delete(call: ParsedRequest, route: Route, as: Representation): Result {
    const options = deleteOptions(call.query, call.body);
    const { resource, name = '' } = route;
    const existing = this.#existing(route);
    const { object, gone } = remove(this.#context, resource, existing, options);
    const isObject = !gone || resource.returnsDeleted;
    const { uid = '' } = existing.metadata;
    return {
      status: 200,
      body: isObject ? this.#represent(object, as) : deleted(resource, name, uid),
    };
  }

  #deleteAll(call: ParsedRequest, route: Route, as: Representation): Result {
    const options = deleteOptions(call.query, call.body);
    const requested = listOptions(call.query);
    const selection = select(route.resource, route.namespace, undefined, requested);
    const part = list(this.#context, selection, requested);
    for (const object of part.objects) remove(this.#context, route.resource, object, options);
    return { status: 200, body: representList(part, as, this.wall()) };
  }

  #existing(route: Route): KubeObject {
    const { resource, name = '' } = route;
    const existing = this.store.get(resource.storage, routeKey(route));
    if (!existing) throw notFound(resource, name);
    return existing;
  }

  #represent(object: KubeObject, as: Representation): object {
    return represent(object, as, this.wall());
  }

  /** @param retryAfter - seconds until the client may retry */
  #toResponse({ status, body, type, warnings = [] }: Result, retryAfter?: number): ApiAnswer {
    const isText = typeof body === 'string';
    const text = isText ? body : `${JSON.stringify(body)}\n`;
    const usual = isText ? 'text/plain; charset=utf-8' : 'application/json';
    return {
      status,
      headers: {
        ...this.#headers(type ?? usual),
        'content-length': String(Buffer.byteLength(text)),
        ...(retryAfter === undefined ? {} : { 'retry-after': String(retryAfter) }),
        ...(warnings.length === 0
          ? {}
          : { warning: warnings.map((warning) => `299 - ${JSON.stringify(warning)}`) }),
      },
      body: text,
    };
  }

  #headers(type: string): Record<string, string> {
    return {
      'cache-control': 'no-cache, private',
      'content-type': type,
      date: new Date(this.wall()).toUTCString(),
    };
  }
}

function isAllowed(method: string, { resource, namespace, name, subresource }: Route): boolean {
  switch (method) {
    case 'GET':
      return true;
    case 'POST':
      return name === undefined && (!resource.namespaced || namespace !== undefined);
    case 'PUT':
    case 'PATCH':
      return name !== undefined;
    case 'DELETE':
      return name === undefined ? resource.deletesCollection : subresource === undefined;
    default:
      return false;
  }
}

function parseRequest(request: ApiRequest, user: UserInfo): ParsedRequest {
  const { method, body = '' } = request;
  const url = new URL(request.url, 'https://localhost');
  const isProtobuf = request.headers['content-type'] === PROTOBUF;
  return {
    method,
    path: url.pathname,
    query: url.searchParams,
    headers: isProtobuf
      ? { ...request.headers, 'content-type': 'application/json' }
      : request.headers,
    body: isProtobuf ? protobufToJson(Buffer.from(body)) : body.toString(),
    user,
  };
}
