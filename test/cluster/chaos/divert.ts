import type { TLSSocket } from 'node:tls';

/** Ports, and those to connect to in their place. */
export type Routes = readonly (readonly [port: number, instead: number])[];

/**
 * Leads the TLS connections of this process through proxies: lock servers tell their clients where they are, and know
 * nothing of what is in between.
 */
export function divert(routes: Routes): void {
  const tls = process.getBuiltinModule('node:tls');
  const ports = new Map(routes);
  const connect = tls.connect as (...words: unknown[]) => TLSSocket;
  const diverted = (options: unknown, ...more: unknown[]): TLSSocket => {
    if (typeof options !== 'object' || options === null) return connect(options, ...more);
    const instead = 'port' in options ? ports.get(Number(options.port)) : undefined;
    return connect(instead === undefined ? options : { ...options, port: instead }, ...more);
  };
  tls.connect = diverted;
}
