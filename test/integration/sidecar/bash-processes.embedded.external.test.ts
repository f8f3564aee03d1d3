import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { eventually, isAlive, Program } from '../../../harness/process/program.ts';
import { installed, needs, TERMINAL } from '../../support/conditions.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const CLIENT = join(import.meta.dirname, '../../../clients/bash/leasehold.sh');
const PRELUDE = `set -euf -o pipefail; IFS=$'\\n\\t'; source '${CLIENT}'`;
/** A shell command that prints its pid, ignores SIGTERM and runs until SIGKILL. */
const STUBBORN = `sh -c 'trap "" TERM; echo "pid $$"; while :; do sleep 1; done'`;
/**
 * A shell command that prints the name of the signal that it receives. After the signal, the command waits for a line
 * on stdin and then exits.
 */
const GRACEFUL = `sh -c '
  for name in HUP INT TERM; do trap "echo got $name; read _; exit 7" $name; done
  echo started; while :; do sleep 0.1; done'`;

needs(installed('bash'), installed('curl')).describe('leasehold_run in bash', () => {
  const fixture = useSharedFixture();
  let node: Leasehold;
  let url: string;

  beforeAll(async () => {
    ({ leasehold: node } = await client(fixture().cluster, fixture().namespace));
    const sidecar = fixture().start('sidecar', '--port', '0', '--ttl', '60s');
    [url] = await sidecar.printedToStderr(/http:\/\/\S+(?=\s)/);
    return async () => {
      await node.close();
      await sidecar.end('SIGKILL');
    };
  });

  const start = (script: string): Program =>
    Program.spawn('bash', ['-c', `${PRELUDE}\n${script}`], { LEASEHOLD_URL: url });
  const isHeld = async (name: string): Promise<boolean> => (await node.lock(name).status()).held;
  const pidIn = async (script: Program): Promise<number> =>
    Number((await script.printed(/pid (\d+)\n/))[1]);

  const children = [
    ['in the same process group', `${STUBBORN} &`],
    ['in a process group of its own', `set -m; ${STUBBORN} &`],
    ['under a nested leasehold_run', `${PRELUDE}; leasehold_run "inner-$$" ${STUBBORN} &`],
  ] as const;
  const asFunction = (child: string): string => `work() { ${child} read -r _; return 7; }`;

  it.for(children)(
    'releases the lock only after killing a leftover child process %s',
    async ([name, child]) => {
      const script = start(`${asFunction(child)}; leasehold_run '${name}' work`);
      const pid = await pidIn(script);
      script.write('end\n');
      const next = await node.lock(name).acquire();
      expect(isAlive(pid)).toBe(false);
      await next.release();
      expect(await script.finished).toMatchObject({
        code: 7,
        errors: expect.stringContaining('ended what the command had left running') as string,
      });
    },
  );

  it.for(children)('kills a child process %s when the lock is lost', async ([name, child]) => {
    const lock = `lost ${name}`;
    // Simulate a lost lock by deleting it in the sidecar. The URL needs `lh_lock` and `lh_id`, which are internal
    // variables of the bash client.
    const lose = 'curl -qs --noproxy "*" -X DELETE "$lh_lock/$lh_id"';
    const work = `work() { ${child} read -r _; ${lose}; read -r _; }`;
    const script = start(`${work}; leasehold_run --hold 15s '${lock}' work`);
    const pid = await pidIn(script);
    script.write('lose\n');
    expect((await script.finished).code).toBe(79);
    expect(isAlive(pid)).toBe(false);
  });

  it('does not kill daemons or the other background processes of the script', async () => {
    const daemon = `setsid sh -c 'echo "pid $$"; exec sleep 600 >&- 2>&-' &`;
    const script = start(`sleep 600 &
      ${asFunction(daemon)}; leasehold_run daemon work || true; kill $!`);
    const pid = await pidIn(script);
    expect(await script.goOn()).toMatchObject({ code: 0, errors: '' });
    expect(isAlive(pid)).toBe(true);
    process.kill(pid);
  });

  it.for(['HUP', 'INT', 'TERM'] as const)(
    'forwards SIG%s, holds the lock during the shutdown, and then terminates the script',
    async (name) => {
      const script = start(`leasehold_run ${name} ${GRACEFUL} || true; echo continued`);
      await script.printed(/started/);
      script.child.kill(`SIG${name}`);
      await script.printed(/got/);
      expect(isAlive(script.pid)).toBe(true);
      expect(await isHeld(name)).toBe(true);
      expect(await script.goOn()).toMatchObject({
        signal: `SIG${name}`,
        output: `started\ngot ${name}\n`,
      });
      await (await node.lock(name).acquire()).release();
    },
  );

  it('runs the trap of the script after the command has ended', async () => {
    const script = start(`trap 'echo trapped' TERM
      leasehold_run trapped ${GRACEFUL} || echo "code $?"`);
    await script.printed(/started/);
    script.child.kill('SIGTERM');
    await script.printed(/got/);
    expect((await script.goOn()).output).toBe('started\ngot TERM\ntrapped\ncode 7\n');
  });

  it('forwards a signal while running in the background, and does not run the trap of the parent script', async () => {
    const script = start(`trap 'echo trapped' TERM
      leasehold_run background ${GRACEFUL} <&0 &
      echo "pid $!"; wait $! || echo "code $?"`);
    await script.printed(/started/);
    process.kill(await pidIn(script));
    await script.printed(/got/);
    expect((await script.goOn()).output).toMatch(/got TERM\ncode 143\n$/);
  });

  it.for(['SIGINT', 'SIGTERM'] as const)("leaves the lock's queue on %s", async (signal) => {
    const lock = node.lock(`waiting-${signal}`);
    const held = await lock.acquire();
    const script = start(`leasehold_run --wait 1h ${lock.name} echo ran`);
    await eventually('a waiter', async () => (await lock.status()).waiting === 1);
    expect(await script.end(signal)).toMatchObject({ signal, output: '' });
    await eventually('no waiter', async () => (await lock.status()).waiting === 0);
    await held.release();
  });

  it("does not change the script's traps, shell options, file descriptors or $!", async () => {
    const script = start(`trap 'echo "it'\\''s"' INT; trap '' HUP; true &
      state() { trap -p; set +o; shopt -p; echo "$- $!"; ls "/proc/$$/fd"; echo ---; }
      state; leasehold_run state true; state`);
    const { output, errors } = await script.finished;
    const [before, after] = output.split('---\n');
    expect({ after, errors }).toEqual({ after: before, errors: '' });
  });

  it("applies the script's errexit option to the shell function that it runs", async () => {
    const script = start('work() { false; echo continued; }; leasehold_run errexit work');
    expect(await script.finished).toMatchObject({ code: 1, output: '' });
  });

  needs(TERMINAL).test(
    'forwards Ctrl-C to the command, and does not terminate the interactive shell',
    async () => {
      const terminal = Program.spawn('script', ['-qefc', 'exec bash --norc -i', '/dev/null'], {
        LEASEHOLD_URL: url,
        HISTFILE: '/dev/null',
        WORK: 'trap "echo interrupted; exit 7" INT; echo started; while :; do sleep 0.1; done',
      });
      terminal.write(`source '${CLIENT}'; leasehold_run terminal sh -c "$WORK"\n`);
      await terminal.printed(/started/);
      await terminal.press('\x03');
      await terminal.printed(/interrupted/);
      await (await node.lock('terminal').acquire()).release();
      terminal.write('exit 3\n');
      expect((await terminal.finished).code).toBe(3);
    },
  );
});
