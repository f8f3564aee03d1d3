/** The reason why a field was rejected. */
export interface Cause {
  readonly reason: string;
  readonly message: string;
  readonly field?: string;
}

export function invalidValue(field: string, value: unknown, why: string): Cause {
  const message = `Invalid value: ${JSON.stringify(value)}: ${why}`;
  return { reason: 'FieldValueInvalid', message, field };
}

export function forbiddenValue(field: string, why: string): Cause {
  return { reason: 'FieldValueForbidden', message: `Forbidden: ${why}`, field };
}

export function required(field: string, why?: string): Cause {
  const message = why === undefined ? 'Required value' : `Required value: ${why}`;
  return { reason: 'FieldValueRequired', message, field };
}

export function tooLong(field: string, maxBytes: number): Cause {
  const message = `Too long: may not be more than ${maxBytes} bytes`;
  return { reason: 'FieldValueTooLong', message, field };
}

interface StatusDetails {
  readonly name?: string;
  readonly group?: string;
  readonly kind?: string;
  readonly uid?: string;
  readonly causes?: readonly Cause[];
  /** Also sent as the header Retry-After. */
  readonly retryAfterSeconds?: number;
}

/** The response body of the API server when it returns no object. */
export interface Status {
  readonly kind: 'Status';
  readonly apiVersion: 'v1';
  readonly metadata: { readonly continue?: string };
  readonly status: 'Success' | 'Failure';
  readonly message?: string;
  readonly reason?: string;
  readonly details?: StatusDetails;
  readonly code?: number;
}

/** An error that is sent to the client as a Status. */
export class StatusError extends Error {
  override readonly name = 'StatusError';
  readonly code: number;
  readonly status: Status;

  constructor(
    code: number,
    reason: string | undefined,
    message: string,
    details?: Readonly<StatusDetails>,
    metadata: Status['metadata'] = {},
  ) {
    super(message);
    this.code = code;
    this.status = {
      kind: 'Status',
      apiVersion: 'v1',
      metadata,
      status: 'Failure',
      message,
      ...(reason === undefined ? {} : { reason }),
      ...(details === undefined ? {} : { details }),
      code,
    };
  }
}

/** The names by which error messages and `Status.details` refer to a resource. */
interface ResourceNames {
  readonly group: string;
  readonly plural: string;
  readonly kind: string;
}

function details(names: ResourceNames, name: string, kind = names.plural): StatusDetails {
  return {
    ...(name === '' ? {} : { name }),
    ...(names.group === '' ? {} : { group: names.group }),
    ...(kind === '' ? {} : { kind }),
  };
}

function qualified(names: ResourceNames, of: 'plural' | 'kind' = 'plural'): string {
  return names.group === '' ? names[of] : `${names[of]}.${names.group}`;
}

export function notFound(names: ResourceNames, name: string): StatusError {
  const message = `${qualified(names)} "${name}" not found`;
  return new StatusError(404, 'NotFound', message, details(names, name));
}

/** Returns the 409 error for a write whose precondition was not met. */
export function conflict(
  names: ResourceNames,
  name: string,
  why: string,
  of: 'plural' | 'kind' = 'plural',
): StatusError {
  const message = `Operation cannot be fulfilled on ${qualified(names, of)} "${name}": ${why}`;
  return new StatusError(409, 'Conflict', message, details(names, name, names[of]));
}

export function alreadyExists(
  names: ResourceNames,
  name: string,
  isBeingDeleted: boolean,
): StatusError {
  const prefix = isBeingDeleted ? 'object is being deleted: ' : '';
  const message = `${prefix}${qualified(names)} "${name}" already exists`;
  return new StatusError(409, 'AlreadyExists', message, details(names, name));
}

export function forbidden(
  names: ResourceNames,
  name: string,
  why: string,
  causes?: readonly Cause[],
): StatusError {
  return new StatusError(403, 'Forbidden', `${qualified(names)} "${name}" is forbidden: ${why}`, {
    ...details(names, name),
    ...(causes ? { causes } : {}),
  });
}

export function invalid(
  names: ResourceNames,
  name: string,
  causes: readonly Cause[],
  of: 'plural' | 'kind' = 'kind',
): StatusError {
  const messages = [...new Set(causes.map(({ field, message }) => `${field ?? ''}: ${message}`))];
  const why = messages.length === 1 ? (messages[0] ?? '') : `[${messages.join(', ')}]`;
  return new StatusError(422, 'Invalid', `${qualified(names, of)} "${name}" is invalid: ${why}`, {
    ...details(names, name, names[of]),
    causes,
  });
}

export function badRequest(message: string): StatusError {
  return new StatusError(400, 'BadRequest', message);
}

export function methodNotAllowed(): StatusError {
  const message = 'the server does not allow this method on the requested resource';
  return new StatusError(405, 'MethodNotAllowed', message, {});
}

/** Returns the 410 error for a watch or list whose resourceVersion is too old. */
export function expired(message: string): StatusError {
  return new StatusError(410, 'Expired', message);
}

export function versionTooLarge(requested: bigint, current: bigint): StatusError {
  const message = `Timeout: Too large resource version: ${requested}, current: ${current}`;
  return new StatusError(504, 'Timeout', message, {
    causes: [{ reason: 'ResourceVersionTooLarge', message: 'Too large resource version' }],
    retryAfterSeconds: 1,
  });
}

/** The response to a successful deletion. */
export function deleted(names: ResourceNames, name: string, uid: string): Status {
  return {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Success',
    details: { ...details(names, name), uid },
  };
}
