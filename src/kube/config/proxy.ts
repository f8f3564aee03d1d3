import type { Agent, ClientRequestArgs } from 'node:http';
import { Agent as HttpsAgent, type AgentOptions } from 'node:https';
import { connect as connectTcp, isIP, isIPv6, type Socket } from 'node:net';
import { unescape } from 'node:querystring';
import type { Duplex } from 'node:stream';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import { builtins } from '../../util/builtins.ts';
import { textOf } from '../../util/errors.ts';
import { checkServerIdentity } from '../transport/server-identity.ts';
import {
  createTlsContext,
  publicAuthorities,
  TCP_KEEP_ALIVE_MS,
  type ClusterAccess,
} from '../transport/sockets.ts';

/**
 * Timeout for opening a tunnel through the proxy. It is shorter than the default request timeout of 10 s, so that the
 * user sees a proxy error instead of a generic timeout.
 */
const TUNNEL_TIMEOUT_MS = 8_000;
const DEFAULT_PORTS: Record<string, number> = { 'http:': 80, 'https:': 443 };
const SOCKS_PORT = 1080;

/** A proxy between this process and the API server. */
export interface Proxy {
  readonly url: URL;
  /** Where the proxy is configured, for messages. */
  readonly source: string;
  /**
   * The name of the environment variable (`NO_PROXY`) that lists the hosts to reach without this proxy. Undefined if no
   * such variable applies.
   */
  readonly exceptions?: string;
}

/** Parses a proxy URL. Returns undefined unless it is a valid HTTP, HTTPS or SOCKS URL. */
export function parseProxy(text: string, source: string): Proxy | undefined {
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  const isProxy = /^(https?|socks(4a?|5h?)?):$/.test(url.protocol) && url.hostname !== '';
  return isProxy ? { url, source } : undefined;
}

/** Returns the settings that route requests through the proxy. They are empty if there is no proxy. */
export function proxySettings(
  proxy: Proxy | undefined,
  server: string,
): Pick<ClusterAccess, 'proxyUrl' | 'agent' | 'forwarding'> {
  if (!proxy) return {};
  const isSecure = server.startsWith('https:');
  const isForwarded = !isSecure && proxy.url.protocol.startsWith('http');
  return {
    proxyUrl: proxy.url.href,
    agent: proxyAgents(proxy, isSecure, isForwarded),
    ...(isForwarded ? { forwarding: authorizationFor(proxy.url) } : {}),
  };
}

/**
 * Returns a factory for agents whose connections go through a proxy.
 *
 * @param isSecure - whether the API server uses TLS
 * @param isForwarded - whether the proxy forwards each HTTP request, instead of opening a tunnel
 */
function proxyAgents(
  proxy: Proxy,
  isSecure: boolean,
  isForwarded: boolean,
): (options: AgentOptions) => Agent {
  return (options) => {
    const agent = isSecure ? new HttpsAgent(options) : new builtins.http.Agent({ ...options });
    const tls = proxy.url.protocol === 'https:' ? tlsToProxy(options) : {};
    const opening = new Set<Socket>();
    const connect = agent.createConnection.bind(agent);
    const destroy = agent.destroy.bind(agent);
    const open = async (request: ClientRequestArgs): Promise<Duplex> => {
      const socket = connectToProxy(proxy.url, tls);
      const target = { host: request.host ?? '', port: Number(request.port) };
      opening.add(socket);
      try {
        await openTunnel(socket, proxy.url, isForwarded ? undefined : target);
      } catch (error) {
        // Omit the cause, which may contain the proxy password.
        const { url, source, exceptions } = proxy;
        const advice = exceptions && `; if ${target.host} needs no proxy, add it to ${exceptions}`;
        const name = `proxy ${url.protocol}//${url.host} of ${source}`;
        throw new Error(`${name}: ${textOf(error)}${advice ?? ''}`);
      } finally {
        opening.delete(socket);
      }
      const overTls = { ...request, socket };
      return isSecure ? (connect(overTls) ?? socket) : socket;
    };
    agent.createConnection = (request, onCreated) => {
      open(request).then(
        (socket) => onCreated?.(null, socket),
        (error: unknown) => onCreated?.(error as Error, undefined as never),
      );
      return undefined;
    };
    agent.destroy = () => {
      for (const socket of opening) socket.destroy();
      destroy();
    };
    return agent;
  };
}

/**
 * Returns the TLS settings for the connection to an HTTPS proxy. As in kubectl, the connection trusts the cluster's CA
 * and offers the client certificate. It also trusts the system CAs.
 */
function tlsToProxy({ ca = [], cert, key, rejectUnauthorized }: AgentOptions): ConnectionOptions {
  const authorities = [ca, publicAuthorities()].flat();
  return {
    secureContext: createTlsContext({ ca: authorities, cert, key }),
    checkServerIdentity,
    ...(rejectUnauthorized === undefined ? {} : { rejectUnauthorized }),
  };
}

/** The host and port of the API server. If the host is a DNS name, the proxy resolves it. */
interface Target {
  readonly host: string;
  readonly port: number;
}

function connectToProxy(proxy: URL, tls: ConnectionOptions): Socket {
  const host = proxy.hostname.replace(/^\[|\]$/g, '');
  const port = Number(proxy.port) || (DEFAULT_PORTS[proxy.protocol] ?? SOCKS_PORT);
  return proxy.protocol === 'https:'
    ? connectTls({ ...tls, host, port, servername: isIP(host) === 0 ? host : '' })
    : connectTcp({ host, port });
}

/**
 * Opens a tunnel through the proxy. Afterwards, `socket` is connected to `target`.
 *
 * @param socket - from {@link connectToProxy}; destroyed on failure
 * @param target - undefined for a forwarding proxy, which needs no tunnel. The function then only waits until the
 *   socket is connected
 */
async function openTunnel(socket: Socket, proxy: URL, target: Target | undefined): Promise<void> {
  const onTimeout = (): void =>
    void socket.destroy(new Error(`no response within ${TUNNEL_TIMEOUT_MS / 1_000} s`));
  socket.setTimeout(TUNNEL_TIMEOUT_MS, onTimeout);
  const broken = new Promise<never>((_, reject) => {
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
  });
  const connected = new Promise((resolve) =>
    socket.once(proxy.protocol === 'https:' ? 'secureConnect' : 'connect', resolve),
  );
  const open = proxy.protocol.startsWith('socks') ? openBySocks : openByHttp;
  try {
    await Promise.race([broken, connected.then(() => target && open(socket, proxy, target))]);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  socket.setTimeout(0, onTimeout);
  socket.setNoDelay(true);
  socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
}

async function openByHttp(socket: Socket, proxy: URL, { host, port }: Target): Promise<void> {
  const path = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const headers = { host: path, connection: 'keep-alive', ...authorizationFor(proxy) };
  const createConnection = (): Socket => socket;
  const request = builtins.http.request({ method: 'CONNECT', path, headers, createConnection });
  const status = await new Promise<string>((resolve, reject) => {
    request.on('error', reject);
    // Node also emits this event when the proxy rejects the request.
    request.once('connect', ({ statusCode, statusMessage }) =>
      resolve(`${String(statusCode)} ${statusMessage ?? ''}`.trim()),
    );
    request.end();
  });
  if (!status.startsWith('2')) throw new Error(`the proxy responded with ${status}`);
}

/** Builds the `Proxy-Authorization` header from the username and password in the proxy URL, if it has any. */
function authorizationFor(proxy: URL): Record<string, string> {
  const { name, password } = credentialsOf(proxy);
  if (name === '' && password === '') return {};
  const basic = Buffer.from(`${name}:${password}`).toString('base64');
  return { 'proxy-authorization': `Basic ${basic}` };
}

async function openBySocks(socket: Socket, proxy: URL, target: Target): Promise<void> {
  const { SocksClient } = await import('socks');
  const { name: userId, password } = credentialsOf(proxy);
  const type = proxy.protocol.startsWith('socks4') ? 4 : 5;
  await SocksClient.createConnection({
    // Host and port are unused, as the socket is already connected.
    proxy: { host: proxy.hostname, port: SOCKS_PORT, type, userId, password },
    command: 'connect',
    destination: { ...target },
    existing_socket: socket,
  });
}

function credentialsOf({ username, password }: URL): { name: string; password: string } {
  // Decode with `unescape()`, which keeps a percent sign that does not start a valid escape sequence.
  return { name: unescape(username), password: unescape(password) };
}
