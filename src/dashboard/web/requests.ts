import type { SubjectId } from '../shared/messages.ts';

export const NOT_RESPONDING =
  'The dashboard process is not responding. If it has exited, start it again.';
/** Each start of the dashboard has its own secret. */
export const RESTARTED = 'The dashboard was restarted. Open the new address that it has printed.';

const FORBIDDEN = 403;

/** Sends a request to the dashboard's own server. A request with a body is a POST and may change something. */
export async function request<Result>(path: readonly string[], body?: unknown): Promise<Result> {
  const response = await fetch(
    `/${path.map(encodeURIComponent).join('/')}`,
    body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) },
  ).catch((cause: unknown) => {
    throw new Error(NOT_RESPONDING, { cause });
  });
  if (response.status === FORBIDDEN) throw new Error(RESTARTED);
  const result = (await response.json()) as Result & { readonly error?: string };
  if (!response.ok) throw new Error(result.error ?? response.statusText);
  return result;
}

export function requestForSubject<Result>(
  what: 'pages' | 'surroundings' | 'inside',
  { kind, namespace, lease }: SubjectId,
  ...options: readonly string[]
): Promise<Result> {
  return request<Result>([what, kind, namespace, lease, ...options]);
}
