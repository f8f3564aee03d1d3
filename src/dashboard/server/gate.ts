import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';

/**
 * Matches a `Host` header that names the loopback address. No other website can have such a host name. Any port is
 * accepted, because an SSH tunnel may use a different port.
 */
const LOOPBACK = /^(?:127\.0\.0\.1|localhost|\[::1\])(?::(\d{1,5}))?$/;

/**
 * Admits only requests that contain the dashboard's secret. Only the user who started the dashboard knows the secret.
 * This blocks other users of the machine, and cross-site requests from other websites.
 */
export class AuthGate {
  readonly #secret = randomBytes(32).toString('base64url');
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  get address(): string {
    return `http://127.0.0.1:${this.#port}/?key=${this.#secret}`;
  }

  cookie(headers: IncomingHttpHeaders): string {
    return `${cookieName(headers)}=${this.#secret}; HttpOnly; SameSite=Strict; Path=/`;
  }

  /** Whether Host and Origin name this server. Protects against DNS rebinding. */
  isOwnOrigin({ host = '', origin }: IncomingHttpHeaders): boolean {
    return LOOPBACK.test(host) && (origin === undefined || origin === `http://${host}`);
  }

  isValidKey(key: string | null): boolean {
    return key !== null && isEqual(key, this.#secret);
  }

  /**
   * Whether the request is authorized. It must have the cookie with the secret. It must also come from the dashboard's
   * own page or from the browser's address bar.
   */
  admits(headers: IncomingHttpHeaders): boolean {
    const prefix = `${cookieName(headers)}=`;
    const own = headers.cookie?.split('; ').find((one) => one.startsWith(prefix));
    return this.isValidKey(own?.slice(prefix.length) ?? null) && !isFromOtherSite(headers);
  }
}

/**
 * Whether this is a top-level navigation from another site, such as a link in a chat. Frames and scripts do not count.
 */
export function isLinkFromOtherSite(headers: IncomingHttpHeaders): boolean {
  return headers['sec-fetch-dest'] === 'document' && isFromOtherSite(headers);
}

function isFromOtherSite({ 'sec-fetch-site': site = 'none' }: IncomingHttpHeaders): boolean {
  return site !== 'none' && site !== 'same-origin';
}

/** Browsers send cookies to all ports of a host, so the cookie name includes the port that the browser uses. */
function cookieName({ host = '' }: IncomingHttpHeaders): string {
  return `leasehold-${LOOPBACK.exec(host)?.[1] ?? '80'}`;
}

/** Compares in constant time. */
function isEqual(guess: string, secret: string): boolean {
  const [a, b] = [Buffer.from(guess), Buffer.from(secret)];
  return a.length === b.length && timingSafeEqual(a, b);
}
