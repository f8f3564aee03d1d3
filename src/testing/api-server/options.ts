import { parseObject } from './body.ts';
import { objectAt, type Json, type ManagedFieldsEntry } from './object.ts';
import {
  badRequest,
  forbiddenValue,
  invalid,
  invalidValue,
  required,
  tooLong,
  type Cause,
  type StatusError,
} from './api-status.ts';

export type FieldValidation = 'Ignore' | 'Warn' | 'Strict';

const MAX_MANAGER_BYTES = 128;

export interface WriteOptions {
  readonly dryRun: boolean;
  readonly fieldValidation: FieldValidation;
  readonly fieldManager: string;
  readonly force: boolean;
  /** The `managedFields` to store. Set if server-side apply has already computed the field ownership. */
  readonly managedFields?: readonly ManagedFieldsEntry[];
}

export interface DeleteOptions {
  readonly dryRun: boolean;
  /** In seconds. */
  readonly gracePeriod: number | undefined;
  readonly uid: string | undefined;
  readonly resourceVersion: string | undefined;
  /** What happens to the dependents of the deleted object. The default is `Background`. */
  readonly propagation: Propagation | undefined;
}

export type Propagation = 'Foreground' | 'Background' | 'Orphan';

export function optionProblem(kind: string, ...causes: Cause[]): StatusError {
  return invalid({ group: 'meta.k8s.io', plural: '', kind }, '', causes);
}

function unsupported(field: string, value: unknown, supported: readonly string[]): Cause {
  const list = supported.map((text) => JSON.stringify(text)).join(', ');
  const message = `Unsupported value: ${JSON.stringify(value)}: supported values: ${list}`;
  return { reason: 'FieldValueNotSupported', message, field };
}

function readDryRun(values: readonly string[], kind: string): boolean {
  if (values.some((value) => value !== 'All')) {
    throw optionProblem(kind, unsupported('dryRun', values, ['All']));
  }
  return values.length > 0;
}

/** @param agent - the `User-Agent`, which is the default field manager */
export function writeOptions(
  query: URLSearchParams,
  kind: 'CreateOptions' | 'UpdateOptions' | 'PatchOptions',
  agent: string,
): WriteOptions {
  const validation = query.get('fieldValidation') ?? '';
  const known: readonly string[] = ['', 'Ignore', 'Strict', 'Warn'];
  if (!known.includes(validation)) {
    throw optionProblem(kind, unsupported('fieldValidation', validation, known));
  }
  const fieldManager = query.get('fieldManager') ?? '';
  if (Buffer.byteLength(fieldManager) > MAX_MANAGER_BYTES) {
    throw optionProblem(kind, tooLong('fieldManager', MAX_MANAGER_BYTES));
  }
  return {
    dryRun: readDryRun(query.getAll('dryRun'), kind),
    fieldValidation: validation === '' ? 'Warn' : (validation as FieldValidation),
    fieldManager:
      fieldManager === '' ? (agent.split('/')[0] ?? '').slice(0, MAX_MANAGER_BYTES) : fieldManager,
    force: query.get('force') === 'true',
  };
}

/** @param isApply - whether the patch is a server-side apply, which requires `fieldManager` and allows `force` */
export function patchOptions(
  query: URLSearchParams,
  agent: string,
  isApply: boolean,
): WriteOptions {
  const options = writeOptions(query, 'PatchOptions', agent);
  if (isApply && (query.get('fieldManager') ?? '') === '') {
    throw optionProblem('PatchOptions', required('fieldManager', 'is required for apply patch'));
  }
  if (!isApply && query.has('force')) {
    const why = 'may not be specified for non-apply patch';
    throw optionProblem('PatchOptions', forbiddenValue('force', why));
  }
  return options;
}

/** @param body - the request body, or an empty string. Options in the body override those in the query. */
export function deleteOptions(query: URLSearchParams, body: string): DeleteOptions {
  const given = body.trim() === '' ? deleteOptionsIn(query) : parseDeleteOptions(body);
  const { dryRun, gracePeriodSeconds: seconds, orphanDependents } = given;
  const policy = text(given.propagationPolicy) ?? query.get('propagationPolicy') ?? undefined;
  const policies = ['Foreground', 'Background', 'Orphan'];
  if (policy !== undefined && !policies.includes(policy)) {
    const cause = unsupported('propagationPolicy', policy, [...policies, 'nil']);
    throw optionProblem('DeleteOptions', cause);
  }
  if (policy !== undefined && typeof orphanDependents === 'boolean') {
    const why = 'orphanDependents and deletionPropagation cannot be both set';
    throw optionProblem('DeleteOptions', invalidValue('propagationPolicy', policy, why));
  }
  const { uid, resourceVersion } = objectAt(given, 'preconditions');
  return {
    dryRun: readDryRun(Array.isArray(dryRun) ? (dryRun as string[]) : [], 'DeleteOptions'),
    gracePeriod: seconds === undefined || seconds === null ? undefined : Number(seconds),
    uid: text(uid),
    resourceVersion: text(resourceVersion),
    propagation: orphanDependents === true ? 'Orphan' : (policy as Propagation | undefined),
  };
}

function deleteOptionsIn(query: URLSearchParams): Json {
  return {
    dryRun: query.getAll('dryRun'),
    gracePeriodSeconds: query.get('gracePeriodSeconds'),
    ...(query.has('orphanDependents') && { orphanDependents: flag(query, 'orphanDependents') }),
  };
}

function parseDeleteOptions(body: string): Json {
  const value = parseObject(body, (why) =>
    badRequest(`couldn't get version/kind; json parse error: ${why}`),
  );
  const kind = text(value.kind);
  if (kind !== undefined && kind !== 'DeleteOptions') {
    throw badRequest(
      `no kind "${kind}" is registered for version "${text(value.apiVersion) ?? 'meta.k8s.io/v1'}" in scheme "pkg/runtime/scheme.go:111"`,
    );
  }
  return value;
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

export interface ListOptions {
  readonly watch: boolean;
  readonly labelSelector: string;
  readonly fieldSelector: string;
  readonly limit: number;
  readonly continueFrom: string;
  /** Empty if not given. */
  readonly resourceVersion: string;
  readonly resourceVersionMatch: string;
  readonly sendInitialEvents: boolean | undefined;
  readonly allowWatchBookmarks: boolean;
  readonly timeoutSeconds: number | undefined;
}

/** @param isWatch - whether the request is already known to be a watch, as with the path `/api/v1/watch/pods` */
export function listOptions(query: URLSearchParams, isWatch = false): ListOptions {
  const timeout = query.get('timeoutSeconds');
  const sendInitialEvents = query.get('sendInitialEvents');
  const options: ListOptions = {
    watch: isWatch || flag(query, 'watch'),
    labelSelector: query.get('labelSelector') ?? '',
    fieldSelector: query.get('fieldSelector') ?? '',
    limit: Math.max(0, integer(query.get('limit') ?? '0')),
    continueFrom: query.get('continue') ?? '',
    resourceVersion: query.get('resourceVersion') ?? '',
    resourceVersionMatch: query.get('resourceVersionMatch') ?? '',
    sendInitialEvents: sendInitialEvents === null ? undefined : flag(query, 'sendInitialEvents'),
    allowWatchBookmarks: flag(query, 'allowWatchBookmarks'),
    timeoutSeconds: timeout === null ? undefined : integer(timeout),
  };
  const causes = options.watch ? watchProblems(options) : listProblems(options);
  if (causes.length > 0) throw optionProblem('ListOptions', ...causes);
  return options;
}

const MATCH = 'resourceVersionMatch';

function forbiddenMatch(when: string): Cause {
  return forbiddenValue(MATCH, `resourceVersionMatch is forbidden ${when}`);
}

function watchProblems(options: ListOptions): Cause[] {
  const { resourceVersionMatch: match, sendInitialEvents } = options;
  if (options.continueFrom !== '') return [forbiddenMatch('when continue is provided')];
  if (sendInitialEvents === undefined) {
    return match === '' ? [] : [forbiddenMatch('for watch unless sendInitialEvents is provided')];
  }
  if (match === 'NotOlderThan') return [];
  const why = 'sendInitialEvents requires setting resourceVersionMatch to NotOlderThan';
  const unknown = match === '' ? [] : [unsupported(MATCH, match, ['NotOlderThan'])];
  return [forbiddenValue(MATCH, why), ...unknown];
}

function listProblems(options: ListOptions): Cause[] {
  const { resourceVersion, resourceVersionMatch: match, sendInitialEvents } = options;
  if (sendInitialEvents !== undefined) {
    return [forbiddenValue('sendInitialEvents', 'sendInitialEvents is forbidden for list')];
  }
  if (match === '') return [];
  const forbidden: Cause[] = [];
  if (resourceVersion === '') forbidden.push(forbiddenMatch('unless resourceVersion is provided'));
  if (options.continueFrom !== '') forbidden.push(forbiddenMatch('when continue is provided'));
  if (forbidden.length > 0) return forbidden;
  if (match !== 'Exact' && match !== 'NotOlderThan') {
    return [unsupported(MATCH, match, ['Exact', 'NotOlderThan', ''])];
  }
  const isOfAny = match === 'Exact' && resourceVersion === '0';
  const why = 'resourceVersionMatch "exact" is forbidden for resourceVersion "0"';
  return isOfAny ? [forbiddenValue(MATCH, why)] : [];
}

function flag(query: URLSearchParams, name: string): boolean {
  const value = query.get(name);
  return value !== null && value !== '0' && value.toLowerCase() !== 'false';
}

function integer(value: string): number {
  if (!/^-?\d+$/.test(value)) {
    throw badRequest(`strconv.ParseInt: parsing "${value}": invalid syntax`);
  }
  return Number(value);
}

const DURATION =
  /^[-+]?(\d+(\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h)((\d+(\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h))*$/;

/**
 * Validates the format of the query parameter `timeout`. The value is unused, because requests are handled
 * synchronously and never time out.
 */
export function checkTimeout(query: URLSearchParams): void {
  const timeout = query.get('timeout');
  if (timeout === null || timeout === '' || timeout === '0' || DURATION.test(timeout)) return;
  throw badRequest(
    `invalid timeout specified in the request URL - time: invalid duration "${timeout}"`,
  );
}
