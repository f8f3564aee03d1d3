/**
 * Tests backward compatibility. The programs in `released/` were written for an older leasehold version, in which each
 * client library was a single file. The programs must work with both the old and the current client libraries.
 */
import { execFile } from 'node:child_process';
import { copyFile, glob, mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { eventually, Program } from '../../harness/process/program.ts';
import { assertHeldBetweenRenewals, Cluster, untilWaitedFor, type Sidecar } from './cluster.ts';
import { unique } from '../../harness/clients/driver.ts';
import { selectedLanguages, type Language } from '../../harness/clients/languages.ts';
import { FaultProxy } from './proxy.ts';

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, '../..');
const PROGRAMS = join(import.meta.dirname, 'released');
/** The commit of the last leasehold version in which each client library was a single file. */
const RELEASE = 'b5bcb804';

type Version = 'released' | 'current';
type Command = readonly [string, ...string[]];

/**
 * One build function for each language. The function builds the test program in an empty directory, and returns the
 * command that runs the program.
 */
const BUILDS: Record<Language, (directory: string, version: Version) => Promise<Command>> = {
  async python(directory, version) {
    if (version === 'released') await copyReleased('python/leasehold.py', directory);
    const installed = join(process.env.LEASEHOLD_DRIVERS ?? '', 'python/site');
    const path = version === 'released' ? directory : installed;
    return ['env', `PYTHONPATH=${path}`, 'python3', '-B', join(PROGRAMS, 'program.py')];
  },
  async go(directory, version) {
    const copy = join(directory, 'leasehold');
    await mkdir(copy);
    if (version === 'released') await copyReleased('go/leasehold.go', copy);
    else {
      for await (const file of glob(join(ROOT, 'clients/go/!(*_test).go'))) {
        await copyFile(file, join(copy, basename(file)));
      }
    }
    await copyFile(join(PROGRAMS, 'main.go'), join(directory, 'main.go'));
    await writeFile(join(directory, 'go.mod'), 'module example\n\ngo 1.24\n');
    // Use the same flags as the driver's build, so that Go reuses the compiled standard library.
    const env = { ...process.env, CGO_ENABLED: '0' };
    await run('go', ['build', '-trimpath', '-o', 'program', '.'], { cwd: directory, env });
    return [join(directory, 'program')];
  },
  async java(directory, version) {
    const source = join(directory, 'Leasehold.java');
    if (version === 'released') await copyReleased('java/Leasehold.java', directory);
    else await copyFile(join(ROOT, 'clients/java/Leasehold.java'), source);
    await run('javac', ['-d', directory, source, join(PROGRAMS, 'Program.java')]);
    return ['java', '-XX:TieredStopAtLevel=1', '-cp', directory, 'Program'];
  },
};

let cluster: Cluster;
let sidecar: Sidecar;

beforeAll(async () => {
  cluster = await Cluster.start();
  sidecar = await cluster.startSidecar();
  return () => cluster[Symbol.asyncDispose]();
});

const CASES = selectedLanguages().flatMap((language) =>
  (['released', 'current'] as const).map((version) => [language, version] as const),
);

describe.concurrent.each(CASES)('an old %s program with the %s client', (language, version) => {
  let command: Command;

  beforeAll(async () => {
    const directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-released-'));
    command = await BUILDS[language](directory.path, version);
    return () => directory.remove();
  });

  const start = (url: string, ...args: readonly string[]): Program =>
    Program.spawn(command[0], [...command.slice(1), ...args], { LEASEHOLD_URL: url });

  it('acquires a contended lock despite a lost response, and releases the lock when the callback fails', async () => {
    using proxy = await FaultProxy.start(sidecar.url);
    proxy.loseFirstResponses('POST', 'DELETE');
    const program = start(proxy.url);
    const lock = cluster.node.lock(unique('invoices/ü'));
    const first = await lock.acquire();
    const acquiring = send(program, `${lock.name} 60s 30s`);
    await untilWaitedFor(lock);
    await first.release();
    const fence = BigInt((await acquiring).replace(/^held /, ''));
    expect(fence).toBeGreaterThan(first.fence);
    expect((await lock.status()).holders).toMatchObject([{ metadata: { ticket: 'a&b + c' } }]);

    const next = lock.acquire();
    await untilWaitedFor(lock);
    expect(await send(program, 'valid')).toBe('valid');
    expect(await send(program, 'fail')).toBe('error the work failed');
    const second = await next;
    expect(second.fence).toBeGreaterThan(fence);
    expect(await send(program, `${lock.name} 0s 30s`)).toBe('error 423');
    await second.release();
    expect(await send(program, `${lock.name} 0s 30s`)).toMatch(/^held/);
    expect(await send(program, 'end')).toBe('released');
  });

  it('renews its lock, and after being suspended detects that another process has acquired the lock', async () => {
    const program = start(sidecar.url);
    const lock = cluster.node.lock(unique('paused'));
    expect(await send(program, `${lock.name} 60s 6s`)).toMatch(/^held/);
    await expect(lock.acquire({ timeout: '9s' })).rejects.toMatchObject({ code: 'TIMEOUT' });
    program.child.kill('SIGSTOP');
    await lock.acquire();
    program.child.kill('SIGCONT');
    expect(await send(program, 'valid')).toBe('invalid');
    expect(await send(program, 'lost')).toBe('lost');
    expect(await send(program, 'end')).toBe('error 410');
  });

  if (version === 'current') {
    it('renews and releases its lock during a rush', async () => {
      using proxy = await FaultProxy.start(sidecar.url);
      const program = start(proxy.url);
      const lock = cluster.node.lock(unique('rush'));
      expect(await send(program, `${lock.name} 60s 18s`)).toMatch(/^held/);
      // The single file for Java has no spare connection.
      await proxy.startRush(language === 'java' ? 1 : 2);
      const before = proxy.successes('PUT');
      await eventually('a renewal', () => proxy.successes('PUT') > before);
      await assertHeldBetweenRenewals(lock);
      expect(await send(program, 'end')).toBe('released');
      expect(proxy.successes('DELETE')).toBe(1);
    });
  }

  if (language === 'python') {
    it('keeps its lock when a forked child exits', async () => {
      const [program, name] = [start(sidecar.url), unique('forked')];
      expect(await send(program, `${name} 60s 30s`)).toMatch(/^held/);
      expect(await send(program, 'fork')).toBe('the child has ended');
      expect((await cluster.node.lock(name).status()).held).toBe(true);
    });

    it('reports an invalid LEASEHOLD_URL', async () => {
      const response = await send(start('localhost:1'), 'invoices 0s 30s');
      expect(response).toBe("error LEASEHOLD_URL must begin with http://, not 'localhost:1'");
    });
  }

  if (language === 'go') {
    it("returns the context's error when the context cancels the wait", async () => {
      const name = unique('deadline');
      await cluster.node.lock(name).acquire();
      const response = await send(start(sidecar.url, '500ms'), `${name} 60s 30s`);
      expect(response).toBe('error context deadline exceeded');
    });
  }
});

async function copyReleased(path: string, directory: string): Promise<void> {
  const { stdout } = await run('git', ['show', `${RELEASE}:clients/${path}`], { cwd: ROOT });
  await writeFile(join(directory, basename(path)), stdout);
}

/** Writes a line to the program, and resolves with the next line of its output. */
async function send(program: Program, line: string): Promise<string> {
  const seen = program.output.split('\n').length - 1;
  program.write(`${line}\n`);
  const [, response = ''] = await program.printed(new RegExp(`^(?:.*\n){${String(seen)}}(.*)\n`));
  return response;
}
