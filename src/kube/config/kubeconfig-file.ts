import { closeSync, openSync, readSync } from 'node:fs';
import { delimiter, dirname, resolve, sep } from 'node:path';
import { textOf } from '../../util/errors.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { parseCluster, parseUser } from './kubeconfig-entries.ts';
import {
  checkFields,
  isFields,
  configError,
  text,
  type Fields,
  type Shape,
} from './kubeconfig-fields.ts';
import { defaultKubeconfigs, homeKubeconfig } from './kubeconfig-paths.ts';
import { MAX_BYTES, parseYaml } from './kubeconfig-yaml.ts';

/** Values that override those of the selected kubeconfig context. */
export interface KubeconfigOverrides {
  /** The names of the kubeconfig cluster and user to use. */
  readonly cluster?: string | undefined;
  readonly user?: string | undefined;
  /** The user's impersonation fields: `as`, `as-groups` and so on. */
  readonly acting?: Fields;
}

type Section = 'clusters' | 'users' | 'contexts';

/** An entry of `clusters`, `users` or `contexts`, with the kubeconfig file that defines it. */
interface Item {
  readonly file: string;
  readonly fields: Fields;
}

interface Kubeconfig {
  readonly clusters: Map<string, Item>;
  readonly users: Map<string, Item>;
  readonly contexts: Map<string, Item>;
  currentContext: string | undefined;
}

const ITEM: Record<Section, string> = { clusters: 'cluster', users: 'user', contexts: 'context' };
/** The fields that contain a path. A relative path is resolved against the directory of the kubeconfig file. */
const PATHS = ['certificate-authority', 'client-certificate', 'client-key', 'tokenFile'];

/** Matches a server address without a scheme. kubectl uses plain HTTP for such an address. */
const HOST_AND_PORT = /^(?!https?:)[^/]+\/?$/i;

const SHAPES: Record<Section, Shape> = {
  contexts: { cluster: 'string', user: 'string', namespace: 'string' },
  clusters: {
    server: 'string',
    'tls-server-name': 'string',
    'insecure-skip-tls-verify': 'boolean',
    'certificate-authority': 'string',
    'certificate-authority-data': 'secret',
    'proxy-url': 'string',
  },
  users: {
    'client-certificate': 'string',
    'client-certificate-data': 'secret',
    'client-key': 'string',
    'client-key-data': 'secret',
    token: 'secret',
    tokenFile: 'string',
    username: 'string',
    password: 'secret',
    as: 'string',
    'as-uid': 'string',
    'as-groups': 'strings',
    'as-user-extra': 'mapping of strings',
    'auth-provider': 'mapping',
    exec: 'mapping',
  },
};

const EXEC: Shape = {
  apiVersion: 'string',
  command: 'string',
  installHint: 'string',
  interactiveMode: 'string',
  provideClusterInfo: 'boolean',
};

/**
 * Reads the same kubeconfig as kubectl: the given file, or else all files of `KUBECONFIG`, or else `~/.kube/config`. If
 * several files have an entry with the same name, the first one wins. Paths in the result are absolute.
 *
 * @param context - the current context if undefined
 * @throws LeaseholdError `CONFIGURATION`
 */
export function readKubeconfig(
  file: string | undefined,
  context: string | undefined,
  overrides: KubeconfigOverrides = {},
): KubeconfigContext {
  const { config, source, files, found } = readFiles(file, context);
  if (found === 0) throw noClusterError(source, missing(files));
  return selectContext(config, source, context, overrides);
}

/** Where a context of the default kubeconfig points. */
export interface ContextTarget {
  readonly source: string;
  readonly context: string;
  readonly isCurrent: boolean;
  readonly server: string | undefined;
  readonly hasProxy: boolean;
  readonly namespace: string | undefined;
}

/**
 * Reads the current context, or all contexts if none is current. Leaves out their users, so that no credentials are needed.
 *
 * @throws LeaseholdError `CONFIGURATION`
 */
export function readContextTargets(): ContextTarget[] {
  const { config, source } = readFiles(undefined, undefined);
  const { currentContext } = config;
  const names = currentContext === undefined ? [...config.contexts.keys()] : [currentContext];
  return names.map((name) => {
    const context = contextOf(config, source, name);
    const cluster = itemOf(config, 'clusters', text(context, 'cluster') ?? '');
    return {
      source,
      context: name,
      isCurrent: name === currentContext,
      server: serverOf(cluster),
      hasProxy: text(cluster, 'proxy-url') !== undefined,
      namespace: text(context, 'namespace'),
    };
  });
}

function readFiles(
  file: string | undefined,
  context: string | undefined,
): { config: Kubeconfig; source: string; files: readonly string[]; found: number } {
  const files = file === undefined ? defaultKubeconfigs() : [file];
  const source = `kubeconfig ${files.join(delimiter).replace(homeKubeconfig(), '~/.kube/config')}`;
  const config: Kubeconfig = {
    clusters: new Map(),
    users: new Map(),
    contexts: new Map(),
    currentContext: undefined,
  };
  let found = 0;
  for (const path of files) {
    const document = readDocument(path, file !== undefined);
    if (document === undefined) continue;
    found += 1;
    if (context === undefined && config.currentContext === undefined) {
      checkFields(`kubeconfig ${path}`, '', document, { 'current-context': 'string' });
    }
    merge(config, document, path);
  }
  return { config, source, files, found };
}

function missing(files: readonly string[]): string {
  const hint = files.some((path) => path.startsWith('~')) ? ', because only a shell expands ~' : '';
  return `there is no such file${hint}`;
}

function selectContext(
  config: Kubeconfig,
  source: string,
  requested: string | undefined,
  overrides: KubeconfigOverrides,
): KubeconfigContext {
  const name = requested ?? config.currentContext;
  if (name === undefined) throw noClusterError(source, 'it has no current-context');
  const context = contextOf(config, source, name);
  const named = (section: 'clusters' | 'users', key: 'cluster' | 'user'): Fields => {
    const given = overrides[key];
    const of = given ?? text(context, key);
    if (of === undefined) return {};
    if (config[section].has(of)) return itemOf(config, section, of);
    if (given !== undefined) {
      const names = [...config[section].keys()].join(', ') || 'none';
      throw configError(source, `has no ${key} named ${of}; available ${section}: ${names}`);
    }
    throw configError(source, `context ${name} names the ${key} ${of}, which is not defined`);
  };
  const cluster = named('clusters', 'cluster');
  const server = serverOf(cluster);
  if (server === undefined) {
    throw noClusterError(source, `context ${name} has no cluster with a server`);
  }
  return {
    source,
    context: name,
    namespace: text(context, 'namespace'),
    cluster: parseCluster({ ...cluster, server }),
    ...parseUser({ ...named('users', 'user'), ...overrides.acting }),
  };
}

function contextOf(config: Kubeconfig, source: string, name: string): Fields {
  if (config.contexts.has(name)) return itemOf(config, 'contexts', name);
  const names = [...config.contexts.keys()].join(', ') || 'none';
  throw configError(source, `has no context named ${name}; available contexts: ${names}`);
}

function serverOf(cluster: Fields): string | undefined {
  const written = text(cluster, 'server');
  if (written === undefined) return undefined;
  return HOST_AND_PORT.test(written)
    ? `http://${written}`
    : written.replace(/^https?:/i, (scheme) => scheme.toLowerCase());
}

/** Returns the validated fields of the named cluster, user or context. They are empty if the name does not exist. */
function itemOf(config: Kubeconfig, section: Section, name: string): Fields {
  const item = config[section].get(name);
  if (!item) return {};
  const kind = ITEM[section];
  const source = `kubeconfig ${item.file}`;
  const path = `${section}[${name}].`;
  checkFields(source, path, item.fields, { name: 'string', [kind]: 'mapping' });
  const fields = item.fields[kind];
  if (!isFields(fields)) return {};
  checkFields(source, `${path}${kind}.`, fields, SHAPES[section]);
  if (isFields(fields.exec)) checkFields(source, `${path}${kind}.exec.`, fields.exec, EXEC);
  return withAbsolutePaths(fields, dirname(resolve(item.file)));
}

function noClusterError(source: string, why: string): Error {
  return configError(
    source,
    `${why}: set KUBECONFIG, pass a kubeconfig or a context, run inside a Pod, or start 'npx leasehold dev' to develop without a cluster`,
  );
}

/** Reads and parses a kubeconfig file. Returns undefined if the file does not exist and `needed` is false. */
function readDocument(path: string, needed: boolean): Fields | undefined {
  let document: unknown;
  try {
    document = parseYaml(readAtMost(path, MAX_BYTES + 1));
  } catch (error) {
    if (!needed && (error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw configError(`kubeconfig ${path}`, textOf(error), error);
  }
  if (document !== undefined && !isFields(document)) {
    throw configError(`kubeconfig ${path}`, 'is not a kubeconfig');
  }
  return document ?? {};
}

/** Does not rely on the file's size, because a pipe such as `<(vault read ...)` has none. */
function readAtMost(path: string, limit: number): Buffer {
  const buffer = Buffer.allocUnsafe(limit);
  const file = openSync(path, 'r');
  try {
    let length = 0;
    for (;;) {
      const count = readSync(file, buffer, length, limit - length, null);
      length += count;
      if (count === 0 || length === limit) return buffer.subarray(0, length);
    }
  } finally {
    closeSync(file);
  }
}

function merge(into: Kubeconfig, document: Fields, file: string): void {
  into.currentContext ??= text(document, 'current-context');
  for (const section of ['clusters', 'users', 'contexts'] as const) {
    const items = document[section];
    for (const fields of Array.isArray(items) ? (items as unknown[]) : []) {
      const name = isFields(fields) ? text(fields, 'name') : undefined;
      if (!isFields(fields) || name === undefined || into[section].has(name)) continue;
      into[section].set(name, { file, fields });
    }
  }
}

function withAbsolutePaths(fields: Fields, directory: string): Fields {
  const absolute: Record<string, unknown> = { ...fields };
  for (const key of PATHS) {
    const path = text(fields, key);
    if (path !== undefined) absolute[key] = resolve(directory, path);
  }
  const { exec } = fields;
  const command = isFields(exec) ? text(exec, 'command') : undefined;
  // Resolve the command only if it contains a path separator. A bare name is looked up in PATH.
  if (isFields(exec) && command?.includes(sep)) {
    absolute.exec = { ...exec, command: resolve(directory, command) };
  }
  return absolute;
}
