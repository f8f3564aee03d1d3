import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { PeerServer, peerDirectory } from '../../../harness/databases/peer-server.ts';
import { freePort } from '../../../harness/process/ports.ts';

/** The executables and options of a local MySQL or MariaDB installation. */
export interface Installation {
  readonly server: string;
  readonly client: string;
  /** The command that creates a data directory. The MySQL user `root` then has no password. */
  readonly initialize: { readonly command: string; readonly options: readonly string[] };
  /** Server options that are specific to this product, MySQL or MariaDB. */
  readonly options: readonly string[];
}

export function findMariadb(): Installation | undefined {
  if (!existsSync('/usr/sbin/mariadbd') || !existsSync('/usr/bin/mariadb')) return undefined;
  return {
    server: '/usr/sbin/mariadbd',
    client: 'mariadb',
    initialize: {
      command: 'mariadb-install-db',
      options: ['--auth-root-authentication-method=normal', '--skip-test-db'],
    },
    options: [],
  };
}

/** Finds MySQL by `LEASEHOLD_MYSQLD`, or else in the PATH. */
export function findMysql(): Installation | undefined {
  const { LEASEHOLD_MYSQLD: configured, PATH = '' } = process.env;
  const candidates = configured
    ? [configured]
    : PATH.split(delimiter).map((directory) => join(directory, 'mysqld'));
  const server = candidates.find(isMysql);
  if (server === undefined) {
    if (configured) throw new Error(`LEASEHOLD_MYSQLD is not a MySQL server: ${configured}`);
    return undefined;
  }
  const client = join(dirname(server), 'mysql');
  return {
    server,
    client: existsSync(client) ? client : 'mysql',
    initialize: { command: server, options: ['--initialize-insecure'] },
    options: ['--mysqlx=OFF'],
  };
}

/** Whether the executable is MySQL's server. The name is not enough, because MariaDB also installs a `mysqld`. */
function isMysql(file: string): boolean {
  const { status, stdout } = spawnSync(file, ['--version'], { encoding: 'utf8' });
  return status === 0 && !stdout.includes('MariaDB');
}

/** Starts a server with its default settings on a loopback port. */
export async function startServer(installation: Installation): Promise<PeerServer> {
  const { server, initialize, options } = installation;
  const directory = await peerDirectory();
  const common = [
    '--no-defaults',
    `--datadir=${join(directory, 'data')}`,
    `--user=${userInfo().username}`,
  ];
  const { status, stderr } = spawnSync(initialize.command, [...common, ...initialize.options], {
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${initialize.command} failed: ${stderr}`);
  const port = await freePort();
  return PeerServer.start(
    port,
    directory,
    server,
    [
      ...common,
      ...options,
      `--socket=${join(directory, 'socket')}`,
      '--bind-address=127.0.0.1',
      `--port=${port}`,
    ],
    () => isReady(installation, port),
  );
}

export function isReady({ client }: Installation, port: number): boolean {
  const { status, error } = spawnSync(client, [...clientOptions(port), '--execute=do 1']);
  if (error) throw new Error(`cannot run the command-line client ${client}`, { cause: error });
  return status === 0;
}

export function clientOptions(port: number, user = 'root'): string[] {
  return ['--no-defaults', '--host=127.0.0.1', `--port=${port}`, `--user=${user}`];
}
