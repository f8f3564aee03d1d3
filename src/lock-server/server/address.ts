import { isIPv4, isIPv6 } from 'node:net';
import type { Metadata } from '../../protocol/metadata.ts';
import type { Parts } from '../../util/parts.ts';
import { membersOf } from './service-names.ts';
import type { Endpoint } from './network.ts';

/** Where a lock server listens, as the group of the servers tells it: `host:port`, with IPv6 in brackets. */
interface Address {
  readonly host: string;
  readonly port: number;
}

/** Together with the port and the key of the server, it has to fit into the metadata of a member. */
const MOST_HOST = 180;
const NAME = /^[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?)*\.?$/i;

/**
 * Reads a host, an IPv4 address or an IPv6 address, which may be in brackets, with or without a port. Undefined if it is
 * something else.
 */
export function parseAddress(
  text: string,
): { readonly host: string; readonly port: number | undefined } | undefined {
  if (isIPv6(text)) return { host: text, port: undefined };
  const [, inBrackets, name = '', digits] =
    /^(?:\[([^\]]+)\]|([^:[\]]+))(?::([0-9]{1,5}))?$/.exec(text) ?? [];
  const host = inBrackets ?? name;
  if (inBrackets === undefined ? !isHost(host) : !isIPv6(host)) return undefined;
  const port = digits === undefined ? undefined : Number(digits);
  return port === 0 || Number(port) > 65_535 ? undefined : { host, port };
}

export function formatAddress({ host, port }: Address): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${String(port)}`;
}

/** A name that ends with a number can only be an IPv4 address. */
function isHost(text: string): boolean {
  if (text.length > MOST_HOST || !NAME.test(text)) return false;
  return isIPv4(text) || !/(^|\.)[0-9]+\.?$/.test(text);
}

/** A server, as a member of the group. */
interface Member {
  readonly id: string;
  readonly session: string;
  readonly metadata: Metadata;
}

/** Where the servers of a service are, as they say in their group. */
export class Endpoints {
  readonly #lease: string;
  readonly #observe: Parts['observe'];
  /** Members that have been reported, by id. */
  readonly #passedOver = new Set<string>();

  constructor(service: string, { observe }: Parts) {
    this.#lease = membersOf(service);
    this.#observe = observe;
  }

  /** Undefined if nobody can connect to this member, which is reported once. */
  of({ id, session, metadata }: Member): Endpoint | undefined {
    const { address, key } = metadata;
    if (typeof address === 'string' && typeof key === 'string' && parseAddress(address)?.port) {
      return { address, key, session };
    }
    if (!this.#passedOver.has(id)) {
      this.#passedOver.add(id);
      const detail = `lock server ${session} is passed over, as it has no valid address (${JSON.stringify(address)}): restart it with an --advertise that applications can reach`;
      this.#observe({ type: 'unreadable', lease: this.#lease, detail });
    }
    return undefined;
  }
}
