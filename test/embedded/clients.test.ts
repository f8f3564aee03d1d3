import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import {
  createServer as createTcpServer,
  type AddressInfo,
  type Server,
  type Socket,
} from 'node:net';
import { delimiter, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import type { Leasehold, Lock } from '../../src/index.ts';
import { buildOnce } from '../cluster/goBuild.ts';
import { useDirectory } from '../cli/directory.ts';
import { useSharedFixture } from '../cli/fixture.ts';
import { eventually, isAlive, Program } from '../cli/program.ts';
import { client } from '../real/world.ts';

const CLIENTS = join(import.meta.dirname, '..', '..', 'clients');
const PROGRAMS = join(import.meta.dirname, 'clients');
/** A sidecar that cannot renew its session loses its locks after 80 % of this. A test waits for that. */
const SHORT_TTL = '10s';
/** For those that a busy machine may not lose. */
const LONG_TTL = '60s';

interface Language {
  readonly name: string;
  /** The program without which there is nothing to test. */
  readonly needs: string;
  /**
   * Builds the program of the tests with the client.
   *
   * @returns the command that runs it
   */
  readonly build: (directory: string) => Promise<readonly [string, ...string[]]>;
}

const LANGUAGES: readonly Language[] = [
  {
    name: 'Python',
    needs: 'python3',
    async build(directory) {
      await copyFile(join(CLIENTS, 'python', 'leasehold.py'), join(directory, 'leasehold.py'));
      await copyFile(join(PROGRAMS, 'program.py'), join(directory, 'program.py'));
      return ['python3', join(directory, 'program.py')];
    },
  },
  {
    name: 'Go',
    needs: 'go',
    async build(module) {
      const copy = join(module, 'leasehold');
      await mkdir(copy);
      await copyFile(join(CLIENTS, 'go', 'leasehold.go'), join(copy, 'leasehold.go'));
      await copyFile(join(PROGRAMS, 'main.go'), join(module, 'main.go'));
      await writeFile(join(module, 'go.mod'), 'module example\n\ngo 1.24\n');
      const announcement = 'building a program with the Go client';
      return [
        await buildOnce({ module, package: '.', output: join(module, 'program'), announcement }),
      ];
    },
  },
  {
    name: 'Java',
    needs: 'javac',
    async build(directory) {
      const sources = [join(CLIENTS, 'java', 'Leasehold.java'), join(PROGRAMS, 'Program.java')];
      const compiled = await Program.spawn('javac', ['-d', directory, ...sources], {}).finished;
      expect(compiled).toMatchObject({ code: 0, errors: '' });
      const { hostname, port } = new URL(broken);
      const proxy = [`-Dhttp.proxyHost=${hostname}`, `-Dhttp.proxyPort=${port}`];
      return ['java', ...proxy, '-Dhttp.nonProxyHosts=', '-cp', directory, 'Program'];
    },
  },
];

const fixture = useSharedFixture();
const directory = useDirectory();
/** By the names of the languages. */
const commands = new Map<string, readonly [string, ...string[]]>();
let node: Leasehold;
let sidecar: Sidecar;
/** The URL of a server that breaks all connections. It is also the proxy, which the clients must not use. */
let broken: string;

beforeAll(async () => {
  broken = await listen(createTcpServer((socket) => socket.destroy()));
  const { cluster, namespace } = fixture();
  ({ leasehold: node } = await client(cluster, namespace));
  sidecar = await startSidecar(LONG_TTL);
  const builds = LANGUAGES.filter(({ needs }) => !isMissing(needs)).map(async (language) => {
    const own = directory(language.name);
    await mkdir(own);
    commands.set(language.name, await language.build(own));
  });
  await Promise.all(builds);
  return () => node.close();
});

interface Sidecar {
  readonly program: Program;
  readonly url: string;
}

async function startSidecar(ttl: string): Promise<Sidecar> {
  const program = fixture().start('sidecar', '--port', '0', '--ttl', ttl);
  const address = await eventually('the address of the sidecar', () =>
    /http:\/\/\S+/.exec(program.errors),
  );
  return { program, url: address[0] };
}

/** Passes requests on, but loses the answer to the first one, and to the second one of each connection. */
async function startLossyProxy(url: string): Promise<string> {
  const used = new Set<Socket>();
  const server = createServer((request, response) => {
    const isLost = used.size === 0 || used.has(request.socket);
    used.add(request.socket);
    void fetch(url + (request.url ?? ''), { method: request.method ?? '' }).then(async (answer) => {
      if (isLost) response.destroy();
      else response.writeHead(answer.status, [...answer.headers].flat()).end(await answer.text());
    });
  });
  return listen(server);
}

/** @returns its URL */
async function listen(server: Server): Promise<string> {
  server.listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`;
}

function environmentFor(url: string): Record<string, string> {
  return { LEASEHOLD_URL: url, HTTP_PROXY: broken, http_proxy: broken };
}

/** Writes a line to the program and resolves with the next line of its output. */
async function ask(program: Program, line: string): Promise<string> {
  const seen = program.output.split('\n').length - 1;
  program.write(`${line}\n`);
  return nextLine(program, seen);
}

async function nextLine(program: Program, seen = 0): Promise<string> {
  const [, answer = ''] = await program.printed(new RegExp(`^(?:.*\n){${String(seen)}}(.*)\n`));
  return answer;
}

function fenceIn(answer: string): bigint {
  expect(answer).toMatch(/^held \d+$/);
  return BigInt(answer.slice('held '.length));
}

/** In continuous integration nothing is skipped. */
function isMissing(program: string): boolean {
  const directories = (process.env.PATH ?? '').split(delimiter);
  return !process.env.CI && !directories.some((path) => existsSync(join(path, program)));
}

async function isWaitedFor(lock: Lock): Promise<unknown> {
  return eventually(`a waiter for ${lock.name}`, async () => (await lock.status()).waiting > 0);
}

function start(language: string, url: string, ...more: readonly string[]): Program {
  const [command = '', ...words] = commands.get(language) ?? [];
  return Program.spawn(command, [...words, ...more], environmentFor(url));
}

/** Runs a command with the function for bash, in the strict mode of many scripts. */
function runInBash(url: string, ...words: readonly string[]): Program {
  const script = `IFS='\n\t'; source '${join(CLIENTS, 'bash', 'leasehold.sh')}'; leasehold_run "$@"; exit $?`;
  return Program.spawn('bash', ['-euc', script, 'bash', ...words], environmentFor(url));
}

describe.concurrent.each(LANGUAGES)('the client for $name, which needs $needs', (language) => {
  const { name, needs } = language;

  it.skipIf(isMissing(needs))('waits, and releases when its work fails', async () => {
    const program = start(name, await startLossyProxy(sidecar.url));
    const lock = node.lock(`invoices/ü/${name}`);
    const first = await lock.acquire();
    const answer = ask(program, `${lock.name} 60s 30s`);
    await isWaitedFor(lock);
    await first.release();
    const fence = fenceIn(await answer);
    expect(fence).toBeGreaterThan(first.fence);
    expect((await lock.status()).holders).toMatchObject([{ metadata: { ticket: 'a&b + c' } }]);

    const next = lock.acquire();
    await isWaitedFor(lock);
    expect(await ask(program, 'valid')).toBe('valid');
    expect(await ask(program, 'fail')).toBe('error the work failed');
    const second = await next;
    expect(second.fence).toBeGreaterThan(fence);
    expect(await ask(program, `${lock.name} 0s 30s`)).toBe('error 423');
    await second.release();
    expect(await ask(program, `${lock.name} 0s 30s`)).toMatch(/^held/);
    expect(await ask(program, 'end')).toBe('released');
  });

  it.skipIf(isMissing(needs))(
    'has no valid lock after a pause in which others got it',
    async () => {
      const program = start(name, sidecar.url);
      const lock = node.lock(`paused/${name}`);
      expect(await ask(program, `${lock.name} 60s 2s`)).toMatch(/^held/);
      program.child.kill('SIGSTOP');
      const held = await lock.acquire();
      program.child.kill('SIGCONT');
      expect(await ask(program, 'valid')).toBe('invalid');
      expect(await ask(program, 'end')).toBe('error 410');
      await held.release();
    },
  );
});

it.skipIf(isMissing('python3'))('the Python client says what is wrong with its URL', async () => {
  const url = sidecar.url.replace('http:', 'https:');
  const answer = await ask(start('Python', url), 'invoices 0s 30s');
  expect(answer).toBe(`error LEASEHOLD_URL must begin with http://, not '${url}'`);
});

it.skipIf(isMissing('python3'))('a fork of a Python program leaves the lock to it', async () => {
  const program = start('Python', sidecar.url);
  expect(await ask(program, 'forked 0s 30s')).toMatch(/^held/);
  expect(await ask(program, 'fork')).toBe('the child has ended');
  expect((await node.lock('forked').status()).held).toBe(true);
});

it.skipIf(isMissing('go'))(
  'the Go client tells the end of its context from that of the sidecar',
  async () => {
    const held = await node.lock('given-up').acquire();
    const answer = await ask(start('Go', sidecar.url, '500ms'), 'given-up 60s 30s');
    expect(answer).toMatch(/^error context deadline exceeded$/);
    await held.release();
  },
);

describe.skipIf(isMissing('curl')).concurrent('the function for bash, which needs curl', () => {
  it('runs a command under a lock and returns its exit code', async () => {
    const lock = node.lock('invoices/ü/bash');
    const first = await lock.acquire();
    expect(await runInBash(sidecar.url, '--wait', '0', lock.name, 'true').finished).toMatchObject({
      code: 76,
      errors: expect.stringContaining('TIMEOUT: ') as string,
    });
    const work = 'echo "held $LEASEHOLD_FENCE"; read -r code; exit "$code"';
    const program = runInBash(
      await startLossyProxy(sidecar.url),
      lock.name,
      '--',
      'sh',
      '-c',
      work,
    );
    await isWaitedFor(lock);
    await first.release();
    expect(fenceIn(await nextLine(program))).toBeGreaterThan(first.fence);
    const next = lock.acquire();
    program.write('7\n');
    expect((await program.finished).code).toBe(7);
    await (await next).release();
  });

  it('keeps the lock if a signal ends it while the command runs', async () => {
    // The command reads until its input ends, which is when the script has ended.
    await runInBash(sidecar.url, 'orphan', 'sh', '-c', 'kill -USR1 $PPID; read _').finished;
    expect((await node.lock('orphan').status()).held).toBe(true);
  });

  it('says why it does not run a command', async () => {
    const codes = [
      runInBash(broken, '--wait', '0s', 'invoices', 'true'),
      runInBash(sidecar.url, '--mode', 'none', 'invoices', 'true'),
      runInBash(sidecar.url, 'invoices'),
    ].map(async ({ finished }) => (await finished).code);
    expect(await Promise.all(codes)).toEqual([69, 70, 64]);
  });
});

describe.concurrent.each(['SIGSTOP', 'SIGKILL'] as const)('after %s of the sidecar', (signal) => {
  it('all clients lose their locks before others get them', async () => {
    const own = await startSidecar(SHORT_TTL);
    const languages = [...commands.keys()].map(async (language) => {
      const program = start(language, own.url);
      const lock = node.lock(`${signal}/${language}`);
      expect(await ask(program, `${lock.name} 60s 30s`), language).toMatch(/^held/);
      const lost = ask(program, 'lost');
      return async () => {
        const held = await lock.acquire();
        expect(program.output, language).toContain('lost');
        await lost;
        expect(await ask(program, 'end'), language).toBe('error 410');
        await held.release();
      };
    });
    const traps = isMissing('curl') ? [] : ['trap "" TERM', 'trap "exit 3" TERM'];
    const inBash = traps.map(async (trap, index) => {
      const lock = node.lock(`${signal}/bash-${String(index)}`);
      const work = `${trap}; echo $$; while sleep 0.1; do :; done`;
      const program = runInBash(own.url, lock.name, 'sh', '-c', work);
      const pid = Number(await nextLine(program));
      return async () => {
        const held = await lock.acquire();
        expect(isAlive(pid), trap).toBe(false);
        expect((await program.finished).code, trap).toBe(79);
        await held.release();
      };
    });
    const losses = await Promise.all([...languages, ...inBash]);
    own.program.child.kill(signal);
    await Promise.all(losses.map((expectLoss) => expectLoss()));
  });
});
