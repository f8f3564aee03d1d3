import type { TLSSocket } from 'node:tls';

/** Pairs of a target port and the proxy port to connect to instead. */
export type Routes = readonly (readonly [port: number, instead: number])[];

/**
 * Redirects the TLS connections of this process through proxies. This is needed because lock servers advertise their
 * real addresses to clients and do not know about the proxies.
 */
export function divert(routes: Routes): void {
  const tls = process.getBuiltinModule('node:tls');
  const ports = new Map(routes);
  const connect = tls.connect as (...args: unknown[]) => TLSSocket;
  const diverted = (options: unknown, ...more: unknown[]): TLSSocket => {
    if (typeof options !== 'object' || options === null) return connect(options, ...more);
    const instead = 'port' in options ? ports.get(Number(options.port)) : undefined;
    return connect(instead === undefined ? options : { ...options, port: instead }, ...more);
  };
  tls.connect = diverted;
}
