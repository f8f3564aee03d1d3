import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, type AgentOptions, request } from 'node:https';
import { formatEntry } from '../../src/protocol/entry.ts';
import { microTime, ROLE_LABEL, type Lease } from '../../src/protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord, QUEUE_PREFIX } from '../../src/protocol/record.ts';
import { lockSpec, settle, settledLease } from '../../src/protocol/settle.ts';

const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port = '' } = process.env;

const file = (name: string): string =>
  readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`, 'utf8');

/**
 * A minimal API server client on top of the Node.js HTTP client, used as a baseline. It sends a prepared body over a
 * keep-alive connection, and does not parse the response.
 */
export class BareClient {
  readonly collection: string;
  readonly #agent: Agent;
  readonly #watches: Agent;
  readonly #token: string;

  /** Uses the service account of the simulated Pod; see pod-preload.ts. */
  constructor() {
    const options: AgentOptions = { ca: file('ca.crt'), keepAlive: true, host, port: Number(port) };
    this.#agent = new Agent(options);
    this.#watches = new Agent(options);
    this.#token = file('token').trim();
    this.collection = `/apis/coordination.k8s.io/v1/namespaces/${file('namespace')}/leases`;
  }

  async send(method: string, path: string, body?: string, type = 'json'): Promise<string> {
    const response = await this.#send(this.#agent, method, path, body, type);
    const chunks: Buffer[] = [];
    response.on('data', (chunk: Buffer) => chunks.push(chunk));
    await new Promise<void>((resolve) => response.on('end', resolve));
    const text = Buffer.concat(chunks).toString();
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${text}`);
    return text;
  }

  /** Resolves when the watch is established. `onChange` is called for each later change. */
  async watch(name: string, resourceVersion: string, onChange: () => void): Promise<void> {
    const query = `watch=true&fieldSelector=metadata.name%3D${name}&resourceVersion=${resourceVersion}`;
    await this.follow(`${this.collection}?${query}`, onChange);
  }

  /**
   * Resolves when the server has responded, with a function that closes the connection. `onData` is called for each
   * part of the streamed response.
   */
  async follow(path: string, onData: (chunk: Buffer) => void): Promise<() => void> {
    const response = await this.#send(this.#watches, 'GET', path);
    if (response.statusCode !== 200) throw new Error(`GET ${path}: ${String(response.statusCode)}`);
    response.on('data', onData);
    response.on('error', () => undefined);
    return () => response.destroy();
  }

  close(): void {
    this.#agent.destroy();
    this.#watches.destroy();
  }

  async #send(
    agent: Agent,
    method: string,
    path: string,
    body?: string,
    type = 'json',
  ): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const headers: Record<string, string | number> = {
        accept: 'application/json',
        authorization: `Bearer ${this.#token}`,
      };
      if (body !== undefined) {
        headers['content-type'] = `application/${type}`;
        headers['content-length'] = Buffer.byteLength(body);
      }
      request({ agent, host, port, method, path, headers }, resolve).on('error', reject).end(body);
    });
  }
}

const session = 'pod-1-1f9a3c21';
export const entry = {
  session,
  sessionUid: '0d6c2c9c-5a11-4a8a-9f2e-3c2f2d1b7a55',
  ttl: 15,
  mode: 'exclusive',
  since: '2026-01-01T00:00:00.000000Z',
} as const;

/** Builds the annotation of a waiter. Waiters get the lock in the order of their numbers. */
export function queued(number: number): Record<string, string> {
  const seen = BigInt(81_240 + number);
  return { [`${QUEUE_PREFIX}c01dbe77-${number}`]: formatEntry({ ...entry, seen }) };
}

/** Returns the body of the PUT request that hands this lock over to the first waiter. */
export function handover({ metadata: { managedFields: _, ...metadata }, ...rest }: Lease): string {
  const record = parseRecord({ ...rest, metadata });
  const settlement = settle(record, () => false, record.holders[0]?.id);
  if (settlement.action !== 'write') throw new Error(`nobody waits for ${metadata.name}`);
  return JSON.stringify(settledLease(record, settlement, microTime(Date.now())));
}

/** Builds the Lease of a held lock, with a realistic size and by default no waiters. */
export function lockLease(name: string, waiters = 0): Lease {
  const annotations = { [`${HOLDER_PREFIX}1f9a3c21-17`]: formatEntry(entry) };
  for (let waiter = 0; waiter < waiters; waiter += 1) Object.assign(annotations, queued(waiter));
  return {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name, labels: { [ROLE_LABEL]: 'lock' }, annotations },
    spec: lockSpec(session, microTime(Date.now())),
  };
}
