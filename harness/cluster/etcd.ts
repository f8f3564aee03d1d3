import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { request, type IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { findEtcdutl } from './binaries.ts';
import { ClusterProcessError } from './errors.ts';
import { freePort } from '../process/ports.ts';
import { SupervisedProcess } from '../process/process.ts';

const startTimeoutMilliseconds = 120_000;
/** Size of the gRPC message prefix (compression flag and length). A prefix of zeros is an empty message. */
const GRPC_PREFIX_BYTES = 5;
/** The bytes of a gRPC HealthCheckResponse with status SERVING, including the message prefix. */
const SERVING = Buffer.from([0, 0, 0, 0, 2, 8, 1]);
/** Nothing connects to an advertised client URL, or to the peer URL of a single member, but etcd requires valid URLs. */
const UNUSED_URL = 'http://127.0.0.1:1';

interface Status {
  readonly header: { readonly revision: string; readonly member_id: string };
  readonly leader?: string;
}

/** Creates the members of one etcd cluster. Start them concurrently: a member is not ready without a quorum. */
export async function createEtcdMembers(
  binary: string,
  directory: string,
  isDurable: boolean,
  count: number,
): Promise<[Etcd, ...Etcd[]]> {
  const urls = new Set(count === 1 ? [UNUSED_URL] : []);
  while (urls.size < count) urls.add(`http://127.0.0.1:${await freePort()}`);
  const member = (index: number): Etcd => new Etcd(binary, directory, isDurable, [...urls], index);
  return [member(0), ...Array.from({ length: count - 1 }, (_, index) => member(index + 1))];
}

function memberName(index: number): string {
  return index === 0 ? 'etcd' : `etcd-${index + 1}`;
}

/** A member of etcd that keeps its data in `directory`, and serves clients on a Unix socket only. */
export class Etcd {
  readonly #binary: string;
  readonly #directory: string;
  readonly #socket: string;
  readonly #isDurable: boolean;
  readonly #name: string;
  readonly #listenPeerUrl: string;
  /** The flags that etcd and `etcdutl snapshot restore` share. */
  readonly #memberFlags: readonly string[];
  #process: SupervisedProcess | undefined;

  constructor(
    binary: string,
    directory: string,
    isDurable: boolean,
    peerUrls: readonly string[],
    index: number,
  ) {
    this.#binary = binary;
    this.#directory = directory;
    this.#name = memberName(index);
    this.#socket = join(directory, `${this.#name}.sock`);
    this.#isDurable = isDurable;
    const peerUrl = peerUrls[index] ?? UNUSED_URL;
    this.#listenPeerUrl = peerUrls.length > 1 ? peerUrl : `unix://${join(directory, 'peer.sock')}`;
    this.#memberFlags = [
      `--name=${this.#name}`,
      `--data-dir=${join(directory, this.#name)}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=${peerUrls.map((url, peer) => `${memberName(peer)}=${url}`).join(',')}`,
    ];
  }

  /** Writes up to 128 keys in one transaction. */
  async put(entries: readonly (readonly [key: string, value: string])[]): Promise<void> {
    const base64 = (text: string): string => Buffer.from(text).toString('base64');
    const success = entries.map(([key, value]) => ({
      requestPut: { key: base64(key), value: base64(value) },
    }));
    await this.#call('/v3/kv/txn', { success });
  }

  /** The value for the API server's --etcd-servers flag. */
  get endpoint(): string {
    return `unix://${this.#socket}`;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async start(): Promise<void> {
    this.#process = await SupervisedProcess.start({
      command: this.#binary,
      arguments: [
        ...this.#memberFlags,
        `--listen-client-urls=${this.endpoint}`,
        `--advertise-client-urls=${UNUSED_URL}`,
        `--listen-peer-urls=${this.#listenPeerUrl}`,
        ...(this.#isDurable ? [] : ['--unsafe-no-fsync']),
        '--log-level=warn',
      ],
      logPath: join(this.#directory, `${this.#name}.log`),
      directory: this.#directory,
    });
    await this.#process.waitUntil(() => this.#isHealthy(), startTimeoutMilliseconds);
  }

  /**
   * Starts a new etcd at the given revision. etcd has no flag for the initial revision, but it continues from the
   * revision of its last compaction. So this method overwrites the compaction revision in the database file.
   */
  async startAt(revision: bigint): Promise<void> {
    await this.start();
    await this.#call('/v3/kv/put', { key: Buffer.from('/leasehold-test').toString('base64') });
    await this.compact();
    await this.#process?.end('SIGTERM');
    const file = join(this.#directory, this.#name, 'member/snap/db');
    const database = await readFile(file);
    for (const key of ['finishedCompactRev', 'scheduledCompactRev']) {
      for (let at = database.indexOf(key); at >= 0; at = database.indexOf(key, at + 1)) {
        database.writeBigInt64BE(revision, at + key.length);
      }
    }
    await writeFile(file, database);
    await this.start();
    const actual = await this.#revision();
    if (actual !== revision) {
      throw new ClusterProcessError(`etcd is at revision ${actual}, not ${revision}`);
    }
  }

  /** Drops the history up to the current revision. */
  async compact(): Promise<void> {
    const revision = String(await this.#revision());
    await this.#call('/v3/kv/compaction', { revision, physical: true });
  }

  /** Saves a snapshot, as `etcdctl snapshot save` does. */
  async saveSnapshot(file: string): Promise<void> {
    const lines = (await this.#call('/v3/maintenance/snapshot', {})).trim().split('\n');
    const chunks = lines.map((line) => {
      const { result } = JSON.parse(line) as { result: { blob?: string } };
      return Buffer.from(result.blob ?? '', 'base64');
    });
    await writeFile(file, Buffer.concat(chunks));
  }

  /** Stops this member, replaces its data by `etcdutl snapshot restore` with these flags, and starts it again. */
  async restoreSnapshot(file: string, flags: readonly string[]): Promise<void> {
    const etcdutl = await findEtcdutl();
    await this.end();
    await rm(join(this.#directory, this.#name), { recursive: true });
    await promisify(execFile)(etcdutl, [
      'snapshot',
      'restore',
      file,
      ...this.#memberFlags,
      ...flags,
    ]);
    await this.start();
  }

  async isLeader(): Promise<boolean> {
    const { header, leader } = await this.#status();
    return header.member_id === leader;
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  async end(): Promise<void> {
    await this.#process?.end();
  }

  async #revision(): Promise<bigint> {
    return BigInt((await this.#status()).header.revision);
  }

  async #status(): Promise<Status> {
    return JSON.parse(await this.#call('/v3/maintenance/status', {})) as Status;
  }

  /** Sends a request to the JSON gateway of etcd. */
  async #call(path: string, body: object): Promise<string> {
    const call = request({ socketPath: this.#socket, path, method: 'POST', agent: false });
    const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [
      IncomingMessage,
    ];
    const result = await text(response);
    if (response.statusCode === 200) return result;
    throw new ClusterProcessError(`etcd rejects ${path}: ${result}`);
  }

  /** Uses the gRPC health check, which every storage backend of the API server supports. */
  async #isHealthy(): Promise<boolean> {
    return new Promise((resolve) => {
      const session = connect('http://etcd', {
        createConnection: () => createConnection(this.#socket),
      });
      const finish = (isHealthy: boolean): void => {
        session.destroy();
        resolve(isHealthy);
      };
      session.on('error', () => {
        finish(false);
      });
      session.setTimeout(1000, () => {
        finish(false);
      });
      session
        .request({
          ':method': 'POST',
          ':path': '/grpc.health.v1.Health/Check',
          'content-type': 'application/grpc',
          te: 'trailers',
        })
        .on('error', () => {
          finish(false);
        })
        .on('data', (response: Buffer) => {
          finish(response.equals(SERVING));
        })
        .end(Buffer.alloc(GRPC_PREFIX_BYTES));
    });
  }
}
