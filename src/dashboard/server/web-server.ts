import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { builtins } from '../../util/builtins.ts';
import { textOf } from '../../util/errors.ts';
import { bodyOf, listen } from '../../cli-runtime/http.ts';
import { AuthGate, isLinkFromOtherSite } from './gate.ts';
import { PENDING_PATH, PendingResponses, type JsonResponse } from './pending-responses.ts';
import type { Message } from '../shared/messages.ts';

/**
 * The server disconnects a browser page that has this many unread bytes in its event stream. After reconnecting, the
 * page receives the full state.
 */
const MAX_UNREAD_BYTES = 50_000_000;

const HTML = 'text/html; charset=utf-8';

/** The page's assets. No other file is served. */
const FILES: Readonly<Record<string, readonly [file: string, type: string]>> = {
  '/': ['index.html', HTML],
  '/page.js': ['page.js', 'text/javascript; charset=utf-8'],
  '/page.css': ['page.css', 'text/css; charset=utf-8'],
  '/icon.svg': ['icon.svg', 'image/svg+xml'],
};

/**
 * Redirects to the start page. The `?enter` query forces a new request, because a browser does not reload if only the
 * fragment changes.
 */
const REDIRECT_SCRIPT = "location.replace('/?enter' + location.hash)";

/**
 * A page that redirects to the dashboard, and contains no secret. The redirected request comes from our own origin, so
 * the browser sends the `SameSite=Strict` cookie with it.
 */
const REDIRECT_PAGE = `<!doctype html><title>leasehold</title><link rel="icon" href="data:,"><script>${REDIRECT_SCRIPT}</script><noscript>This page needs JavaScript.</noscript>\n`;
const REDIRECT_PAGE_POLICY = `default-src 'none'; img-src data:; script-src 'sha256-${createHash('sha256').update(REDIRECT_SCRIPT).digest('base64')}'; frame-ancestors 'none'`;

const NEEDS_KEY = forbiddenPage(
  'This browser has not opened the dashboard since it was started. Open the whole address that the dashboard printed in its terminal, including <code>?key=…</code>. Through a tunnel, change only the port. After that, links to its pages work.',
);
/**
 * The error page for a `Host` header that is not a loopback name. The text does not mention leasehold, because another
 * website can read this page through DNS rebinding.
 */
const NEEDS_LOOPBACK = forbiddenPage(
  'This server accepts only the host names <code>localhost</code>, <code>127.0.0.1</code> and <code>[::1]</code>. From another machine, forward its port, for example with <code>ssh -L</code>.',
);

function forbiddenPage(html: string): string {
  return `<!doctype html><html lang="en"><meta name="color-scheme" content="light dark"><title>403 Forbidden</title><h1>403 Forbidden</h1><p>${html}</p>\n`;
}

export interface ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly body: unknown;
}

export interface Handlers {
  /** Returns the JSON response body, or undefined for an unknown path. */
  handle(call: ApiRequest): Promise<unknown>;
  /** Sends messages until the returned function is called. */
  stream(send: (message: Message) => void): () => void;
}

/**
 * Serves the dashboard on localhost. Requests must contain a random secret.
 *
 * @throws the error of `listen`
 */
export async function startWebServer(
  port: number,
  folder: string,
  handlers: Handlers,
): Promise<{ readonly address: string; readonly close: () => Promise<void> }> {
  const server = builtins.http.createServer();
  const gate = new AuthGate(await listen(server, port, '127.0.0.1'));
  const pending = new PendingResponses();
  server.on('request', (request, response) => {
    const { url = '/', method, headers } = request;
    response.setHeaders(SECURITY_HEADERS);
    const { pathname = '', searchParams } = URL.parse(url, 'http://localhost') ?? {};
    const isOurs = searchParams !== undefined && gate.isOwnOrigin(headers);
    const isStart = isOurs && pathname === '/';
    if (isStart && gate.isValidKey(searchParams.get('key'))) {
      response.setHeader('set-cookie', gate.cookie(headers));
      sendRedirectPage(response);
    } else if (isOurs && gate.admits(headers)) {
      respond(request, response, pathname, folder, handlers, pending).catch((error: unknown) => {
        if (response.headersSent) response.destroy();
        else sendJson(response, rejection(error));
      });
    } else if (isStart && method === 'GET' && isLinkFromOtherSite(headers)) {
      sendRedirectPage(response);
    } else if (headers.accept?.includes('text/html')) {
      send(response, 403, HTML, isOurs ? NEEDS_KEY : NEEDS_LOOPBACK);
    } else {
      response.writeHead(403).end();
    }
  });
  const close = async (): Promise<void> => {
    const closed = new Promise((resolve) => server.close(resolve));
    server.closeAllConnections();
    await closed;
  };
  return { address: gate.address, close };
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  folder: string,
  handlers: Handlers,
  pending: PendingResponses,
): Promise<void> {
  const { method = '' } = request;
  const [file, type = ''] = (method === 'GET' && FILES[path]) || [];
  if (file !== undefined) {
    send(response, 200, type, await readFile(join(folder, file)));
    return;
  }
  if (method === 'GET' && path === '/news') {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    const stop = handlers.stream((message) => {
      response.write(`data: ${JSON.stringify(message)}\n\n`);
      if (response.writableLength > MAX_UNREAD_BYTES) response.destroy();
    });
    response.once('close', stop);
    return;
  }
  if (method === 'GET' && path.startsWith(PENDING_PATH)) {
    sendJson(response, pending.poll(path));
    return;
  }
  const text = method === 'POST' ? await bodyOf(request) : 'null';
  if (text === undefined) throw new Error('the request is too long');
  const handled = handlers
    .handle({ method, path, body: JSON.parse(text) as unknown })
    .then(resultOf, rejection);
  // The page sends this header of RFC 7240 with every request.
  const canPoll = request.headers.prefer === 'respond-async';
  sendJson(response, await (canPoll ? pending.defer(handled) : handled));
}

function resultOf(body: unknown): JsonResponse {
  if (body === undefined) return { status: 404, body: { error: 'there is no such page' } };
  return { status: 200, body };
}

function rejection(error: unknown): JsonResponse {
  return { status: 400, body: { error: textOf(error) } };
}

function sendRedirectPage(response: ServerResponse): void {
  response.setHeader('content-security-policy', REDIRECT_PAGE_POLICY);
  send(response, 200, HTML, REDIRECT_PAGE);
}

function sendJson(response: ServerResponse, { status, body }: JsonResponse): void {
  send(response, status, 'application/json', JSON.stringify(body));
}

function send(response: ServerResponse, status: number, type: string, body: string | Buffer): void {
  response.statusCode = status;
  response.setHeader('content-type', type);
  response.end(body);
}

/** Blocks all foreign scripts and resources, even if markup was injected into the page. */
const CONTENT_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const SECURITY_HEADERS = new Map([
  ['content-security-policy', CONTENT_POLICY],
  ['cross-origin-opener-policy', 'same-origin'],
  ['cross-origin-resource-policy', 'same-origin'],
  ['referrer-policy', 'no-referrer'],
  ['x-content-type-options', 'nosniff'],
  ['cache-control', 'no-store'],
]);
