import { builtins } from '../../util/builtins.ts';
import type { Metadata } from '../../protocol/metadata.ts';
import type { Deps } from '../../util/deps.ts';
import { membersOf } from './service-names.ts';
import type { Endpoint } from './network.ts';

/** The address that a lock server publishes to its clients. Its text form is `host:port`, with IPv6 in brackets. */
interface Address {
  readonly host: string;
  readonly port: number;
}

/**
 * Maximum length of a hostname. A server publishes its host, port and certificate hash as group member metadata, whose
 * size is limited.
 */
const MAX_HOST_LENGTH = 180;
const NAME = /^[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?)*\.?$/i;

/**
 * Parses a hostname, an IPv4 address or an IPv6 address (optionally in brackets), with an optional port. Returns
 * undefined for anything else.
 */
export function parseAddress(
  text: string,
): { readonly host: string; readonly port: number | undefined } | undefined {
  if (builtins.net.isIPv6(text)) return { host: text, port: undefined };
  const [, inBrackets, name = '', digits] =
    /^(?:\[([^\]]+)\]|([^:[\]]+))(?::([0-9]{1,5}))?$/.exec(text) ?? [];
  const host = inBrackets ?? name;
  if (inBrackets === undefined ? !isHost(host) : !builtins.net.isIPv6(host)) return undefined;
  const port = digits === undefined ? undefined : Number(digits);
  return port === 0 || Number(port) > 65_535 ? undefined : { host, port };
}

export function formatAddress({ host, port }: Address): string {
  return `${builtins.net.isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** Whether the text is a hostname or an IPv4 address. If its last label is numeric, it must be a valid IPv4 address. */
function isHost(text: string): boolean {
  if (text.length > MAX_HOST_LENGTH || !NAME.test(text)) return false;
  return builtins.net.isIPv4(text) || !/(^|\.)[0-9]+\.?$/.test(text);
}

/** A lock server's entry in the membership group of its service. */
interface Member {
  readonly id: string;
  readonly session: string;
  readonly metadata: Metadata;
}

/**
 * Reads the address and certificate hash of each lock server. Each server publishes them as metadata in the membership
 * group of its service.
 */
export class Endpoints {
  readonly #lease: string;
  readonly #observe: Deps['observe'];
  /** The ids of members whose invalid address has been reported. */
  readonly #reported = new Set<string>();

  constructor(service: string, { observe }: Deps) {
    this.#lease = membersOf(service);
    this.#observe = observe;
  }

  /** Returns the member's endpoint, or undefined if its address is invalid. An invalid address is reported once. */
  of({ id, session, metadata }: Member): Endpoint | undefined {
    const { address, key } = metadata;
    if (typeof address === 'string' && typeof key === 'string' && parseAddress(address)?.port) {
      return { address, key, session };
    }
    if (!this.#reported.has(id)) {
      this.#reported.add(id);
      const detail = `lock server ${session} is ignored, because it has no valid address (${JSON.stringify(address)}): restart it with an --advertise that applications can reach`;
      this.#observe({ type: 'unreadable', lease: this.#lease, detail });
    }
    return undefined;
  }
}
