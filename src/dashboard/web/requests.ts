import type { SubjectId } from '../shared/messages.ts';

export const NOT_RESPONDING =
  'The dashboard process is not responding. If it has exited, start it again.';
/** Each start of the dashboard has its own secret. */
export const RESTARTED = 'The dashboard was restarted. Open the new address that it has printed.';

const ACCEPTED = 202;
const FORBIDDEN = 403;
const POLL_INTERVAL_MS = 300;

/**
 * Sends a request to the dashboard's own server. A request with a body is a POST and may change something. If the
 * result takes long, the server closes the request, and this function polls for the result.
 */
export async function request<Result>(path: readonly string[], body?: unknown): Promise<Result> {
  let response = await send(`/${path.map(encodeURIComponent).join('/')}`, {
    headers: { prefer: 'respond-async' },
    ...(body !== undefined && { method: 'POST', body: JSON.stringify(body) }),
  });
  if (response.status === FORBIDDEN) throw new Error(RESTARTED);
  while (response.status === ACCEPTED) {
    const { poll } = (await response.json()) as { readonly poll: string };
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    response = await send(poll);
  }
  // Unlike the rejection above, this one does not prove that nothing was changed.
  if (response.status === FORBIDDEN) throw new Error(`The result was lost. ${RESTARTED}`);
  const result = (await response.json()) as Result & { readonly error?: string };
  if (!response.ok) throw new Error(result.error ?? response.statusText);
  return result;
}

function send(url: string, options?: RequestInit): Promise<Response> {
  return fetch(url, options).catch((cause: unknown) => {
    throw new Error(NOT_RESPONDING, { cause });
  });
}

export function requestForSubject<Result>(
  what: 'pages' | 'surroundings' | 'inside',
  { kind, namespace, lease }: SubjectId,
  ...options: readonly string[]
): Promise<Result> {
  return request<Result>([what, kind, namespace, lease, ...options]);
}
