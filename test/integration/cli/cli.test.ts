import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { Program, SOURCE, eventually, isAlive } from '../../../harness/process/program.ts';
import { testForwarding } from '../support/passes-on.ts';

const fixture = useFixture();

/** A script that prints its PID and runs until it is killed. */
const SLEEP = 'echo "pid $$"; exec sleep 1000';

describe('leasehold exec releases the lock and', { tags: 'long' }, () => {
  afterEach(async () => {
    expect(await fixture().lease('passed-on')).toBeUndefined();
  });

  testForwarding((...command) => fixture().start('exec', 'passed-on', '--', ...command));
});

describe('leasehold exec', () => {
  test('passes arguments to the command unchanged', { tags: 'long' }, async () => {
    const words = ['--timeout', '--', 'a b', '', '$x', "'"];
    const { output, code } = await fixture().run(
      ...['exec', 'words', '--timeout', '10m', '--', 'printf', '[%s]', ...words],
    );
    expect({ output, code }).toEqual({ code: 0, output: "[--timeout][--][a b][][$x][']" });
  });

  test('passes the lock name and an increasing fencing token in environment variables', async () => {
    const show = ['--', 'sh', '-c', 'echo "$LEASEHOLD_LOCK $LEASEHOLD_FENCE"'];
    const first = await fixture().run('exec', 'Any name / at all', ...show);
    const second = await fixture().run('exec', 'Any name / at all', ...show);
    const [, one] = /^Any name \/ at all (\d+)\n$/.exec(first.output) ?? [];
    const [, two] = /^Any name \/ at all (\d+)\n$/.exec(second.output) ?? [];
    expect(BigInt(two ?? 0)).toBeGreaterThan(BigInt(one ?? 0));
    expect(BigInt(one ?? 0)).toBeGreaterThan(0n);
  });

  test(
    "records the command's name in the lock metadata, but not the command's arguments",
    { tags: 'long' },
    async () => {
      const program = fixture().start('exec', 'told', '--', '/bin/sh', '-c', SLEEP, 'secret');
      await program.printed(/pid /);
      const { annotations } = (await fixture().mustLease('told')).metadata;
      expect(JSON.stringify(annotations)).toContain(String.raw`data={\"command\":\"sh\"}`);
      expect(JSON.stringify(annotations)).not.toContain('secret');
      await program.end();
    },
  );

  test('lets the command handle a signal itself', { tags: 'long' }, async () => {
    const script = 'trap "echo cleaning; exit 3" TERM; echo up; while :; do sleep 0.05; done';
    const program = fixture().start('exec', 'trap', '--', 'sh', '-c', script);
    await program.printed(/up/);
    expect(await program.end()).toMatchObject({ code: 3, output: 'up\ncleaning\n' });
  });

  test('runs five concurrent commands one at a time', { tags: 'long' }, async () => {
    const file = await fixture().file('');
    const script = `echo "in $$" >> ${file}; sleep 0.05; echo "out $$" >> ${file}`;
    const programs = [1, 2, 3, 4, 5].map(() =>
      fixture().start('exec', 'exclusive', '--', 'sh', '-c', script),
    );
    const codes = await Promise.all(programs.map(async (program) => (await program.finished).code));
    expect(codes).toEqual([0, 0, 0, 0, 0]);
    const lines = (await readFile(file, 'utf8')).trim().split('\n');
    expect(lines).toHaveLength(10);
    for (let index = 0; index < lines.length; index += 2) {
      expect(lines[index + 1]).toBe(lines[index]?.replace('in', 'out'));
    }
  });

  test(
    'stops waiting for a held lock because of --try, --timeout or a signal, without blocking later waiters',
    { tags: 'long' },
    async () => {
      const holder = fixture().start('exec', 'held', '--', 'sh', '-c', 'echo up; read line');
      await holder.printed(/up/);
      expect(await fixture().run('exec', 'held', '--try', '--', 'echo', 'no')).toEqual({
        code: 75,
        signal: null,
        output: '',
        errors: expect.stringMatching(
          /^leasehold: lock held is taken: held by \S+ for .*\n$/,
        ) as string,
      });
      const late = await fixture().run('exec', 'held', '--timeout', '200ms', '--', 'echo', 'no');
      expect(late).toMatchObject({ code: 76, output: '' });
      expect(late.errors).toMatch(/^leasehold: lock held was not granted within 200 ms: .*\n$/);
      const once = await fixture().run('exec', 'held', '--timeout', '0s', '--', 'echo', 'no');
      expect(once).toMatchObject({ code: 76, output: '' });

      const waiting = (): Promise<number> => fixture().waiters('held');
      for (const [signal, ending] of [
        ['SIGINT', { code: null, signal: 'SIGINT' }],
        ['SIGTERM', { code: 143, signal: null }],
      ] as const) {
        const waiter = fixture().start('exec', 'held', '--', 'echo', 'no');
        await eventually('a queue entry', async () => (await waiting()) === 1);
        expect(await waiter.end(signal)).toEqual({ ...ending, output: '', errors: '' });
        expect(await waiting()).toBe(0);
      }

      const next = fixture().start('exec', 'held', '--', 'echo', 'mine');
      await eventually('a queue entry', async () => (await waiting()) === 1);
      expect(await holder.goOn()).toMatchObject({ code: 0 });
      expect(await next.finished).toMatchObject({ code: 0, output: 'mine\n' });
    },
  );

  test('releases the lock only after the whole process group has exited', async () => {
    const script = 'sleep 1000 & echo "pid $!"; exit 5';
    const program = fixture().start('exec', 'leftovers', '--', 'sh', '-c', script);
    const { code, output, errors } = await program.finished;
    expect(code).toBe(5);
    expect(errors).toMatch(
      /^leasehold: terminated the processes that the command had left running.*\n$/,
    );
    expect(isAlive(Number(/pid (\d+)/.exec(output)?.[1]))).toBe(false);
  });

  test('waits for the last process of a pipeline', { tags: 'long' }, async () => {
    // The reader blocks until the writer exits and thereby closes the pipe.
    const pipe = join(fixture().directory, 'pipe');
    const script = `mkfifo ${pipe}; { read nothing; echo last; } < ${pipe} & exec 3> ${pipe}; exit 0`;
    expect(await fixture().run('exec', 'pipeline', '--', 'sh', '-c', script)).toEqual({
      code: 0,
      signal: null,
      output: 'last\n',
      errors: '',
    });
  });

  test('--verbose logs events as JSON lines', { tags: 'long' }, async () => {
    const { errors, code } = await fixture().run('exec', 'verbose', '--verbose', '--', 'true');
    const lines = errors.trim().split('\n');
    const types = lines.map((line) => (JSON.parse(line) as { type: string }).type);
    expect(code).toBe(0);
    expect(types).toEqual(['session-started', 'acquired', 'released', 'session-ended']);
  });
});

describe('leasehold --help', () => {
  test('does not import modules that are slow to load', async () => {
    const coverage = join(fixture().directory, 'coverage');
    const environment = { NODE_V8_COVERAGE: coverage };
    const help = await Program.spawn(process.execPath, [SOURCE, '--help'], environment).finished;
    expect(help).toMatchObject({ code: 0, errors: '' });
    const [file = ''] = await readdir(coverage);
    const { result } = JSON.parse(await readFile(join(coverage, file), 'utf8')) as {
      result: { url: string }[];
    };
    const loaded = result.map(({ url }) => url);
    expect(loaded.some((url) => url.endsWith('src/cli/commands.ts'))).toBe(true);
    const packages = loaded.flatMap(
      (url) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1] ?? [],
    );
    expect(new Set(packages)).toEqual(new Set(['commander']));
    expect(
      loaded.filter((url) => /src\/(primitives\/|kube\/lease\/|client\/connect)/.test(url)),
    ).toEqual([]);
  });

  test('works for a subcommand, and --version works too', async () => {
    const manual = await Program.start(['exec', '--help'], {}).finished;
    expect(manual).toMatchObject({ code: 0, errors: '' });
    expect(manual.output).toMatch(/Examples\n/);
    expect(await Program.start(['--version'], {}).finished).toMatchObject({ code: 0 });
  });

  test('exits quietly if stdout is closed, as with `| head`', async () => {
    const manual = Program.start(['ls', '--help'], {});
    manual.child.stdout?.destroy();
    expect(await manual.finished).toMatchObject({ code: 141, errors: '' });
  });
});
