import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { request, type IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { ClusterProcessError } from './errors.ts';
import { SupervisedProcess } from '../process/process.ts';

const startTimeoutMilliseconds = 120_000;
/** Size of the gRPC message prefix (compression flag and length). A prefix of zeros is an empty message. */
const GRPC_PREFIX_BYTES = 5;
/** The bytes of a gRPC HealthCheckResponse with status SERVING, including the message prefix. */
const SERVING = Buffer.from([0, 0, 0, 0, 2, 8, 1]);

interface GatewayResponse {
  readonly header: { readonly revision: string };
}

/** An etcd of one member that keeps its data in `directory` and listens on a Unix socket only. */
export class Etcd {
  readonly #binary: string;
  readonly #directory: string;
  readonly #socket: string;
  readonly #isDurable: boolean;
  #process: SupervisedProcess | undefined;

  constructor(binary: string, directory: string, isDurable: boolean) {
    this.#binary = binary;
    this.#directory = directory;
    this.#socket = join(directory, 'etcd.sock');
    this.#isDurable = isDurable;
  }

  /** The value for the API server's --etcd-servers flag. */
  get endpoint(): string {
    return `unix://${this.#socket}`;
  }

  async start(): Promise<void> {
    // Nothing connects to the peer URL or the advertised URL of a single member, but etcd requires valid URLs.
    const unused = 'http://127.0.0.1:1';
    this.#process = await SupervisedProcess.start({
      command: this.#binary,
      arguments: [
        '--name=test',
        `--data-dir=${join(this.#directory, 'etcd')}`,
        `--listen-client-urls=${this.endpoint}`,
        `--advertise-client-urls=${unused}`,
        `--listen-peer-urls=unix://${join(this.#directory, 'peer.sock')}`,
        `--initial-advertise-peer-urls=${unused}`,
        `--initial-cluster=test=${unused}`,
        ...(this.#isDurable ? [] : ['--unsafe-no-fsync']),
        '--log-level=warn',
      ],
      logPath: join(this.#directory, 'etcd.log'),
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
    const file = join(this.#directory, 'etcd/member/snap/db');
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
      throw new ClusterProcessError(
        `etcd is at revision ${String(actual)}, not ${String(revision)}`,
      );
    }
  }

  /** Drops the history up to the current revision. */
  async compact(): Promise<void> {
    const revision = String(await this.#revision());
    await this.#call('/v3/kv/compaction', { revision, physical: true });
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  async end(): Promise<void> {
    await this.#process?.end();
  }

  async #revision(): Promise<bigint> {
    const { header } = await this.#call('/v3/maintenance/status', {});
    return BigInt(header.revision);
  }

  /** Sends a request to the JSON gateway of etcd. */
  async #call(path: string, body: object): Promise<GatewayResponse> {
    const call = request({ socketPath: this.#socket, path, method: 'POST', agent: false });
    const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [
      IncomingMessage,
    ];
    const result = await json(response);
    if (response.statusCode === 200) return result as GatewayResponse;
    throw new ClusterProcessError(`etcd rejects ${path}: ${JSON.stringify(result)}`);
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
