import { findResource, RESOURCES, type Resource } from './resources.ts';
import type { UserInfo } from './tokens.ts';

/** An incoming HTTP request. */
export interface ApiRequest {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** The request body. It is a Buffer if it may be binary, such as protobuf. */
  readonly body?: string | Buffer | undefined;
}

/** Receives the lines of a watch. */
export interface WatchSink {
  /** Receives one watch event as a line of JSON, including the newline. */
  write(line: string): void;
  /** Ends the watch gracefully. */
  end(): void;
}

/** A response with a complete body, as opposed to a watch stream. */
export interface WholeAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
  readonly body: string;
}

/**
 * The response to a watch request. The stream starts with `open()`, and continues until the client or the server closes
 * it.
 */
export interface WatchAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
  /** Writes the initial events. The returned function ends the watch. */
  open(sink: WatchSink): () => void;
}

export type ApiAnswer = WholeAnswer | WatchAnswer;

/** A parsed request with its authenticated user. */
export interface ParsedRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: ApiRequest['headers'];
  readonly body: string;
  readonly user: UserInfo;
}

/** The result of a request before it is written as HTTP. */
export interface Result {
  readonly status: number;
  readonly body: object | string;
  /** The content type, if it is not the default. */
  readonly type?: string;
  readonly warnings?: readonly string[];
}

/** The resource and object that a request path under `/api` or `/apis` refers to. */
export interface Route {
  readonly resource: Resource;
  /** Undefined if the request covers all namespaces, or if the resource is cluster-scoped. */
  readonly namespace: string | undefined;
  /** The object's name. Undefined if the request is for the whole collection. */
  readonly name: string | undefined;
  readonly subresource: string | undefined;
  /** Whether the path has the legacy watch form: `/api/v1/watch/pods`. */
  readonly watch: boolean;
}

/**
 * Resolves a request path. Returns undefined if the API group is unknown, and `unknown` if the group has no such
 * resource.
 */
export function findRoute(path: string): Route | 'unknown' | undefined {
  const [, root, ...parts] = path.replace(/\/$/, '').split('/').map(decodeURIComponent);
  const group = root === 'apis' ? (parts.shift() ?? '') : '';
  const isKnown = RESOURCES.some((resource) => resource.group === group);
  if ((root !== 'api' && root !== 'apis') || !isKnown) return undefined;
  const version = parts.shift() ?? '';
  const watch = parts[0] === 'watch';
  if (watch) parts.shift();
  // Distinguish a namespaced resource (`namespaces/x/pods`) from a namespace or its subresource
  // (`namespaces/x/status`).
  const [first, second, third] = parts;
  const inNamespace =
    first === 'namespaces' &&
    third !== undefined &&
    findResource(group, version, third)?.namespaced;
  const rest = inNamespace ? parts.slice(2) : parts;
  const [plural = '', name, subresource, ...more] = rest;
  const resource = findResource(group, version, plural);
  if (!resource || more.length > 0) return 'unknown';
  if (subresource !== undefined && !resource.subresources.includes(subresource)) return 'unknown';
  const namespace = inNamespace ? second : undefined;
  if (resource.namespaced && namespace === undefined && name !== undefined) return 'unknown';
  return { resource, namespace, name, subresource, watch };
}
