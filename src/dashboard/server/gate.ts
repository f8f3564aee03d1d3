import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';

/** No other site can have these names. The port may be any, as a tunnel has its own. */
const LOOPBACK = /^(?:127\.0\.0\.1|localhost|\[::1\])(?::(\d{1,5}))?$/;

/**
 * Lets in only who knows the secret: the user who has started the program. Other users of the machine can connect, and other
 * sites can make the browser send requests, but neither gets any data.
 */
export class Gate {
  readonly #secret = randomBytes(32).toString('base64url');
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  get address(): string {
    return `http://127.0.0.1:${String(this.#port)}/?key=${this.#secret}`;
  }

  cookie(headers: IncomingHttpHeaders): string {
    return `${cookieName(headers)}=${this.#secret}; HttpOnly; SameSite=Strict; Path=/`;
  }

  /** Whether the address is ours, and not a name of another site that leads to this machine. */
  isOurs({ host = '', origin }: IncomingHttpHeaders): boolean {
    return LOOPBACK.test(host) && (origin === undefined || origin === `http://${host}`);
  }

  knows(key: string | null): boolean {
    return key !== null && isEqual(key, this.#secret);
  }

  /** Whether our own page has sent the request, or the user typed its address. */
  admits(headers: IncomingHttpHeaders): boolean {
    const prefix = `${cookieName(headers)}=`;
    const own = headers.cookie?.split('; ').find((one) => one.startsWith(prefix));
    return this.knows(own?.slice(prefix.length) ?? null) && !isFromOtherSite(headers);
  }
}

/** Whether a whole window navigates here from another site, as after a click in a chat. Frames and scripts do not count. */
export function isLinkFromOtherSite(headers: IncomingHttpHeaders): boolean {
  return headers['sec-fetch-dest'] === 'document' && isFromOtherSite(headers);
}

function isFromOtherSite({ 'sec-fetch-site': site = 'none' }: IncomingHttpHeaders): boolean {
  return site !== 'none' && site !== 'same-origin';
}

/** Browsers send cookies to all ports of a host, so the name has the port that the browser uses. */
function cookieName({ host = '' }: IncomingHttpHeaders): string {
  return `leasehold-${LOOPBACK.exec(host)?.[1] ?? '80'}`;
}

/** Takes as long for a good guess as for a bad one. */
function isEqual(guess: string, secret: string): boolean {
  const [a, b] = [Buffer.from(guess), Buffer.from(secret)];
  return a.length === b.length && timingSafeEqual(a, b);
}
