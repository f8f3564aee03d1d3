import type { IncomingHttpHeaders } from 'node:http';
import { unlessThrown } from '../../util/errors.ts';
import { isObject } from '../../util/json-fields.ts';
import type { Outcome, Refused } from '../outcome.ts';

export type ResponseHeaders = Pick<
  IncomingHttpHeaders,
  'date' | 'location' | 'retry-after' | 'warning'
>;

export interface HttpResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly bytes: Buffer;
  /** Whether the connection has carried an earlier request. */
  readonly isReused: boolean;
}

interface StatusBody {
  kind?: unknown;
  message?: unknown;
  reason?: unknown;
  details?: { causes?: unknown } | null;
}

/**
 * Error messages from the server are truncated to this length. Messages of leasehold's admission policies are shorter,
 * and so stay complete.
 */
const MAX_MESSAGE_CHARACTERS = 4_096;
/**
 * The upper limit for `Retry-After`. API servers normally ask for a few seconds. Obeying a much longer delay would
 * postpone renewals until every session has expired.
 */
const MAX_RETRY_AFTER_MS = 60_000;
const MAX_LOCATION_CHARACTERS = 300;
/**
 * How much of a plain-text response is kept. It is enough for the list of checks from `/readyz`, which is about 2 KiB.
 */
const MAX_TEXT_BYTES = 16_384;

/**
 * Converts an HTTP response to an outcome. Only rejections by the API server itself count as `refused`, because a 404
 * from a proxy does not prove that a Lease is missing. The API server's rejections are `Status` objects, except for
 * 429.
 */
export function parseResponse<T>(
  status: number,
  headers: ResponseHeaders,
  bytes: Buffer,
): Outcome<T> {
  const retryAfter = retryAfterOf(headers);
  const body = unlessThrown((): unknown => JSON.parse(bytes.toString('utf8')));
  if (status >= 200 && status < 300 && isObject(body)) {
    const date = Date.parse(headers.date ?? '');
    const serverTime = Number.isNaN(date) ? undefined : date;
    return { kind: 'done', body: body as T, status, serverTime };
  }
  const statusBody = isObject(body) ? (body as StatusBody) : {};
  const isStatus = statusBody.kind === 'Status';
  if (status === 429 || (status >= 400 && status < 500 && isStatus)) {
    return {
      kind: 'refused',
      status,
      reason: typeof statusBody.reason === 'string' ? statusBody.reason : '',
      message: messageOf(statusBody) ?? bytes.toString('utf8', 0, 200),
      causes: causesOf(statusBody),
      retryAfter,
    };
  }
  let what = isStatus
    ? (messageOf(statusBody) ?? 'without a message')
    : `a response that is not from a Kubernetes API server: ${bytes.toString('utf8', 0, 100).trim()}`;
  if (isRedirect(status)) what = `a redirect ${redirectTarget(headers)}`;
  return {
    kind: 'unknown',
    sent: true,
    status,
    ...(status === 500 && !isStatus ? { text: bytes.toString('utf8', 0, MAX_TEXT_BYTES) } : {}),
    error: new Error(`HTTP ${status}, ${what}`),
    retryAfter,
  };
}

export function isRedirect(status: number | undefined): boolean {
  return status !== undefined && status >= 300 && status < 400;
}

/**
 * Describes the target of a redirect for an error message. Omits the query and the user info, because login pages put
 * secrets and per-request values there.
 */
function redirectTarget({ location = '' }: ResponseHeaders): string {
  const target = location
    .replace(/[?#].*/s, '')
    .replace(/\/\/[^/]*@/, '//')
    .replace(/[^\x21-\x7e]/g, '?')
    .slice(0, MAX_LOCATION_CHARACTERS);
  return target === '' ? 'without a Location' : `to ${target}`;
}

function messageOf({ message }: StatusBody): string | undefined {
  return typeof message === 'string' ? message.slice(0, MAX_MESSAGE_CHARACTERS) : undefined;
}

function causesOf({ details }: StatusBody): Refused['causes'] {
  return Array.isArray(details?.causes) ? details.causes.filter(isObject) : [];
}

/** Returns `Retry-After` in milliseconds. The API server sends whole seconds, never a date. */
function retryAfterOf(headers: ResponseHeaders): number | undefined {
  const text = headers['retry-after'] ?? '';
  if (!/^[0-9]+$/.test(text) || Number(text) === 0) return undefined;
  return Math.min(MAX_RETRY_AFTER_MS, Number(text) * 1_000);
}
