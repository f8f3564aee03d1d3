import type { SubjectId } from '../shared/messages.ts';

/** Sends a request to the dashboard's own server. A request with a body is a POST and may change something. */
export async function request<Result>(path: readonly string[], body?: unknown): Promise<Result> {
  const response = await fetch(
    `/${path.map(encodeURIComponent).join('/')}`,
    body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) },
  );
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
