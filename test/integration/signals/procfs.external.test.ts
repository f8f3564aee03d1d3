/** `/proc` can mislead. The lock must still pass on only after the command has ended. */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { MAIN, Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { TERMINAL, installed, needs } from '../../support/conditions.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { OwnProcesses } from './own-processes.ts';
import { NAMESPACES } from './terminal.ts';

const BASH_CLIENT = join(import.meta.dirname, '../../../clients/bash/leasehold.sh');
const ENTRIES = ['exec', 'bash'] as const;

/** Locks the file in its argument until it dies. It ignores SIGTERM, and only its second thread lives. */
const THREADED_TOOL = `
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>
static pthread_t first;
static void *work(void *unused) {
  pthread_join(first, NULL);
  puts("working");
  fflush(stdout);
  for (;;) pause();
}
int main(int count, char **words) {
  pthread_t second;
  first = pthread_self();
  signal(SIGTERM, SIG_IGN);
  flock(open(words[1], O_CREAT | O_RDWR, 0600), LOCK_EX);
  pthread_create(&second, NULL, work, NULL);
  pthread_exit(NULL);
}`;

/** The same for a process that `hidepid` hides, because it is not dumpable. */
const HIDDEN_TOOL = THREADED_TOOL.replace(
  '#include <unistd.h>',
  '$&\n#include <sys/prctl.h>',
).replace('first = pthread_self();', '$& prctl(PR_SET_DUMPABLE, 0);');

const OTHER_USER = {
  description: 'the permission to start a process as another user',
  isMet: spawnSync('setpriv', ['--reuid', '65534', 'true']).status === 0,
};

const PROGRAMS = [installed('cc', 'gcc'), installed('bash'), installed('curl'), TERMINAL];

needs(...PROGRAMS, NAMESPACES).describe('the processes of a command', () => {
  const fixture = useSharedFixture();
  const path = (name: string): string => join(fixture().directory, name);
  let environment: Record<string, string>;

  beforeAll(async () => {
    execFileSync('cc', ['-pthread', '-o', path('tool'), '-x', 'c', '-'], { input: THREADED_TOOL });
    execFileSync('cc', ['-pthread', '-o', path('hidden'), '-x', 'c', '-'], { input: HIDDEN_TOOL });
    const sidecar = fixture().start('sidecar', '--port', '0');
    const [url] = await sidecar.printedToStderr(/http:\/\/\S+(?=\s)/);
    environment = { ...(await fixture().programEnvironment()), LEASEHOLD_URL: url };
    return () => sidecar.end('SIGKILL');
  });

  function holder(entry: (typeof ENTRIES)[number], lock: string, script: string): string[] {
    const command = ['sh', '-c', script];
    return entry === 'exec'
      ? [process.execPath, MAIN, 'exec', lock, '--ttl', LONG_TTL, '--', ...command]
      : ['bash', '-c', 'source "$0"; leasehold_run "$@"', BASH_CLIENT, lock, ...command];
  }

  function start(words: readonly string[], lock: string, input?: 'terminal'): Program {
    const processes = new OwnProcesses(path(lock));
    onTestFinished(() => processes.killAll());
    const variables = { ...environment, ...processes.environment };
    return input === 'terminal'
      ? Program.commandInTerminal(words, variables)
      : Program.spawn(words[0] ?? '', words.slice(1), variables);
  }

  /** Lets the script leave its tool behind. The next holder must find the tool's file unlocked. */
  async function expectToolDiesFirst(program: Program, lock: string): Promise<void> {
    await program.printed(/working/);
    program.write('exit\n');
    const next = await fixture().run(
      'exec',
      lock,
      '--',
      'flock',
      '-n',
      path(`${lock}.lock`),
      'true',
    );
    expect(next).toMatchObject({ code: 0 });
  }

  const leaving = (lock: string): string => `${path('tool')} ${path(`${lock}.lock`)} & read -r _`;

  test.for(ENTRIES)('%s ends a process whose main thread has exited', async (entry) => {
    const lock = `thread-${entry}`;
    await expectToolDiesFirst(start(holder(entry, lock, leaving(lock)), lock), lock);
  });

  // In a session that it shares, leasehold recognizes another process group by its environment.
  test.for(ENTRIES)('%s finds such a process in another process group', async (entry) => {
    const lock = `group-${entry}`;
    const script = `exec bash -c 'set -m; ${leaving(lock)}'`;
    const words = holder(entry, lock, script);
    await expectToolDiesFirst(start(words, lock, entry === 'exec' ? 'terminal' : undefined), lock);
  });

  test.for(ENTRIES)('%s does not trust the /proc of another PID namespace', async (entry) => {
    const lock = `foreign-${entry}`;
    // The end of PID 1 would kill the tool.
    const init = ['unshare', '-rpf', 'sh', '-c', '"$@"; sleep 1000', 'init'];
    await expectToolDiesFirst(start([...init, ...holder(entry, lock, leaving(lock))], lock), lock);
  });

  async function expectLockOutlastsExec(
    lock: string,
    wrapper: readonly string[],
    child: string,
  ): Promise<void> {
    const script = `${child} sh -c 'echo working; exec sleep 1000' & wait`;
    const killing = ['sh', '-c', '"$@" & read -r _; kill -KILL $!; sleep 1000', 'runner'];
    const program = start([...wrapper, ...killing, ...holder('exec', lock, script)], lock);
    await program.printed(/working/);
    program.write('kill\n');
    await program.printedToStderr(
      /freed only after its TTL, because a process of the command may still run/,
    );
    expect((await fixture().mustLease(lock)).spec?.holderIdentity).toBeTruthy();
  }

  test('the watchdog of a killed exec keeps the lock if it cannot see all processes', async () => {
    await expectLockOutlastsExec('unseen', ['unshare', '-rpf'], 'setsid');
  });

  needs(OTHER_USER).test(
    'the watchdog of a killed exec keeps the lock for a daemon of another user',
    async () => {
      // Without this capability, root cannot signal the processes of other users either.
      const wrapper = ['setpriv', '--bounding-set', '-kill', '--inh-caps', '-kill'];
      await expectLockOutlastsExec('other-user', wrapper, 'setsid setpriv --reuid 65534');
    },
  );

  test('exec ends a process that hidepid hides', async () => {
    // Without capabilities, and outside the group that may see all processes, root is like any user.
    const mount = 'mount -t proc -o hidepid=2,gid=1 proc /proc || exit';
    const init = `${mount}; setpriv --bounding-set -all --inh-caps -all "$@"; sleep 1000`;
    const script = `${path('hidden')} ${path('hidden.lock')} & read -r _; ls /proc/$!`;
    const words = [
      'unshare',
      '-rmpf',
      'sh',
      '-c',
      init,
      'init',
      ...holder('exec', 'hidden', script),
    ];
    const program = start(words, 'hidden');
    await expectToolDiesFirst(program, 'hidden');
    expect(program.errors).toContain('No such file');
  });

  test('exec as PID 1 with a foreign /proc does not wait forever for a zombie', async () => {
    const words = ['unshare', '-rpf', ...holder('exec', 'zombie', 'true & exec sh -c "exit 3"')];
    expect(await start(words, 'zombie').finished).toMatchObject({ code: 3 });
  });

  test('no signal counts as ignored if /proc has no signal masks, as under gVisor', async () => {
    await writeFile(
      path('gvisor.mjs'),
      String.raw`
      import fs from 'node:fs';
      import { syncBuiltinESMExports } from 'node:module';
      const { readFileSync } = fs;
      fs.readFileSync = (file, ...rest) => /^\/proc\/.*\/status$/.test(file)
        ? readFileSync(file, ...rest).replace(/^Sig.*\n/gm, '') : readFileSync(file, ...rest);
      syncBuiltinESMExports();`,
    );
    const procfs = join(import.meta.dirname, '../../../src/supervisor/procfs.ts');
    const check = `import { ignoresSignal } from '${procfs}';
      console.log(ignoresSignal(process.pid, 'SIGTERM'), ignoresSignal(process.pid, 'SIGPIPE'));`;
    const ignored = (...flags: string[]): string =>
      execFileSync(process.execPath, [...flags, '--input-type=module', '-e', check]).toString();
    expect(ignored()).toBe('false true\n');
    expect(ignored('--import', path('gvisor.mjs'))).toBe('false false\n');
  });

  test('exec runs a command in a terminal without /bin/sh', async () => {
    const tool = `process.stdin.once('data', (line) => { console.log('got ' + line); process.exit(3) }); console.log('up')`;
    const words = ['exec', 'no-shell', '--ttl', LONG_TTL, '--', process.execPath, '-e', tool];
    const hide = `mount -t tmpfs none "$(dirname "$(realpath /bin/sh)")" && ! [ -e /bin/sh ] && exec "$@"`;
    const line = ['unshare', '-rm', 'sh', '-c', hide, 'sh', process.execPath, MAIN, ...words];
    const program = start(line, 'no-shell', 'terminal');
    await program.printed(/up/);
    program.write('words\n');
    await program.printed(/got words/);
    expect(await program.finished).toMatchObject({ code: 3 });
  });
});
