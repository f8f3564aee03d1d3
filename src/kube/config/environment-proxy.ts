import { BlockList, isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import { parseProxy, type Proxy } from './proxy.ts';

/**
 * Finds the proxy for a server in `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. It follows the rules of Go's `net/http`,
 * like kubectl and other clients in Go. Invalid addresses are ignored. Node's `proxyEnv` has different rules.
 */
export function environmentProxy(env: NodeJS.ProcessEnv, server: string): Proxy | undefined {
  const { protocol, hostname, port } = new URL(server);
  const isSecure = protocol === 'https:';
  const name = isSecure ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const text = readEnv(env, name);
  if (text === '') return undefined;
  const host = hostname.replace(/^\[|\]$/g, '');
  if (
    isLocal(host) ||
    isExcluded(host, port || (isSecure ? '443' : '80'), readEnv(env, 'NO_PROXY'))
  ) {
    return undefined;
  }
  const proxy = parseProxy(text.includes('://') ? text : `http://${text}`, name);
  return proxy && { ...proxy, exceptions: 'NO_PROXY' };
}

function readEnv(env: NodeJS.ProcessEnv, name: string): string {
  return env[name] || (env[name.toLowerCase()] ?? '');
}

function isLocal(host: string): boolean {
  return host === 'localhost' || isWithin(host, '127.0.0.0', 8) || isWithin(host, '::1', 128);
}

/** Whether the host and port match a `NO_PROXY` list, such as `10.0.0.0/8,192.168.0.1:6443,example.com,.internal`. */
function isExcluded(host: string, port: string, list: string): boolean {
  return list.split(',').some((item) => {
    const entry = item.trim().toLowerCase();
    if (entry === '*') return true;
    const [, network = '', length = ''] = /^([\d.]+|[\da-f:.]+)\/(\d+)$/.exec(entry) ?? [];
    if (isIP(network) !== 0) return isWithin(host, network, Number(length));
    const [, inBrackets, plain, onlyPort] = /^(?:\[(.*)\]|([^:]*)):([^:]*)$/.exec(entry) ?? [];
    const named = inBrackets ?? plain ?? entry;
    if (onlyPort && onlyPort !== port) return false;
    if (isIP(named) !== 0) return isWithin(host, named, isIP(named) === 4 ? 32 : 128);
    return isIP(host) === 0 && isOfDomain(host, named);
  });
}

/** `example.com` matches the domain and its subdomains. `.example.com` and `*.example.com` match only subdomains. */
function isOfDomain(host: string, domain: string): boolean {
  const name = domain.replace(/^\*?\./, '');
  if (name === '') return false;
  const ascii = domainToASCII(name) || name;
  return host.endsWith(`.${ascii}`) || (name === domain && host === ascii);
}

function isWithin(host: string, network: string, length: number): boolean {
  if (isIP(host) === 0 || length > (isIP(network) === 4 ? 32 : 128)) return false;
  const list = new BlockList();
  list.addSubnet(network, length, familyOf(network));
  return list.check(host, familyOf(host));
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6';
}
