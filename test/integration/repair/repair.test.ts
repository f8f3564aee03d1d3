import { describe, expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { eventually, type Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_FENCE"';

/** Starts a process that holds the lock until it reads a line. Resolves once the lock is held. */
async function holder(lock: string, ...options: readonly string[]): Promise<Program> {
  const program = fixture().start('exec', lock, ...options, '--', 'sh', '-c', `${SHOW}; read line`);
  await program.printed(/pid \d+ \d+\n/);
  return program;
}

async function sessionOf(lock: string): Promise<string> {
  return (await fixture().mustLease(lock)).spec?.holderIdentity ?? '';
}

describe('leasehold release', () => {
  test(
    '--force grants the lock to the next waiter, and the evicted holder kills its command',
    { tags: 'long' },
    async () => {
      const first = await holder('taken');
      const next = fixture().start('exec', 'taken', '--', 'sh', '-c', `${SHOW}; read line`);
      await eventually('a waiter', () => fixture().waiters('taken'));
      const released = await fixture().run('release', 'taken', '--force', '--yes');
      expect(released).toMatchObject({ code: 0, errors: '' });
      expect(released.output).toMatch(/WARNING: this steals the lock/);
      expect(released.output).toMatch(/Lock taken was released; granted to /);
      await next.printed(/pid/);
      expect(await first.finished).toMatchObject({ code: 79 });
      expect(await fixture().eventsAbout('taken')).toEqual(['ReleasedByForce']);
      expect(await next.goOn()).toMatchObject({ code: 0 });
    },
  );

  test('--force warns that it skips the lockDelay', async () => {
    const { leasehold } = await client(fixture().cluster, fixture().namespace);
    const held = await leasehold.lock('delayed', { lockDelay: '10m' }).acquire();
    const { output } = await fixture().run('release', 'delayed', '--force', '--dry-run');
    expect(output).toContain("This skips the holder's lockDelay of 10m");
    await held.release();
    await leasehold.close();
  });

  test('--ask notifies the holder, which prints the request and keeps running', async () => {
    const program = await holder('asked-for', '--metadata', 'why=a report');
    const words = ['release', 'asked-for', '--ask', '--reason', 'a deployment waits', '--yes'];
    const asked = await fixture().run(...words, '-o', 'json');
    expect(asked).toMatchObject({ code: 0 });
    expect(asked.errors).toMatch(/attempt \S+, \{"why":"a\s+report","command":"sh"\}/);
    const { result, asked: ids, kept } = JSON.parse(asked.output) as Record<string, unknown>;
    expect(result).toBe('asked');
    expect(ids).toHaveLength(1);
    expect(kept).toEqual(ids);
    expect(asked.errors).toMatch(/do\s+not\s+use\s+'releaseRequested'\s+ignore/);
    expect(asked.errors).toMatch(/After 5s the lock is still held by /);
    await program.printedToStderr(
      /this process was asked to release lock asked-for: a deployment waits; the command keeps running/,
    );
    const described = await fixture().run('describe', 'asked-for');
    expect(described.output).toMatch(/Release +requested: a deployment waits/);
    expect(described.output).toMatch(/Metadata +\{"why":"a report","command":"sh"\}/);
    expect(await fixture().eventsAbout('asked-for')).toEqual(['ReleaseRequested']);
    expect(await program.goOn()).toMatchObject({ code: 0 });
    const free = await fixture().run('release', 'asked-for', '--ask', '--yes');
    expect(free.code).toBe(66);
  });

  test(
    'given an unknown name, suggests similar names and other namespaces in which the name exists',
    { tags: 'long' },
    async () => {
      const { cluster, namespace } = fixture();
      const { leasehold } = await client(cluster, namespace);
      const held = await leasehold.lock('only-here').acquire();
      const elsewhere = await cluster.createNamespace();
      for (const [words, what] of [
        [['describe', 'only-here'], 'no lock, election or session only-here'],
        [['release', 'only-here', '--ask'], 'nobody holds lock only-here'],
        [['resign', 'only-here'], 'there is no election only-here'],
        [['pause', 'only-here'], 'there is no job only-here'],
      ] as const) {
        const finished = await fixture().run(...words, '-n', elsewhere);
        expect(finished.code).toBe(66);
        expect(finished.errors).toContain(what);
        expect(finished.errors).toContain(`in namespace ${elsewhere}`);
        expect(finished.errors).toContain(
          `namespace ${namespace} has a Lease of that name: leasehold `,
        );
      }
      const { errors } = await fixture().run('release', 'only-hear', '--ask');
      expect(errors).toMatch(/^leasehold: did you mean only-here\?$/m);
      expect((await fixture().run('resign', 'only-hear')).errors).not.toMatch(/only-here/);
      await held.release();
      await leasehold.close();
      await cluster.deleteNamespace(elsewhere);
    },
  );

  test('given the name of a free lock, `pause` prints the command that pauses the lock', async () => {
    const { code, errors } = await fixture().run('pause', 'free-lock', '--yes');
    expect(code).toBe(66);
    const [, command = ''] = /To pause a lock: leasehold (.*) -n /.exec(errors) ?? [];
    expect(await fixture().run(...command.split(' '), '--yes')).toMatchObject({ code: 0 });
    expect(await fixture().run('resume', 'free-lock', '--yes')).toMatchObject({ code: 0 });
    const again = await fixture().run('resume', 'free-lock', '--yes');
    expect(again.errors).toContain('If it is a lock, it is not paused');
  });

  test('given the name of a scheduled job, suggests `describe` and does not suggest deleting the Lease', async () => {
    const { cluster, namespace } = fixture();
    const { leasehold } = await client(cluster, namespace);
    const job = leasehold.job('nightly', { cron: '0 0 1 1 *', atMost: '1m' });
    const running = job.run(() => undefined);
    await job.resume();
    const asked = await fixture().run('release', 'nightly', '--ask', '--yes');
    expect(asked.code).toBe(73);
    expect(asked.errors).toMatch(/a scheduled job uses it.*: leasehold describe nightly -n /);
    expect(asked.errors).not.toMatch(/delete/);
    await leasehold.close();
    await running;
  });

  test(
    'changes nothing without --force, without confirmation, or in a dry run',
    { tags: 'long' },
    async () => {
      const program = await holder('kept');
      const before = await fixture().mustLease('kept');
      const unforced = await fixture().run('release', 'kept');
      expect(unforced).toMatchObject({ code: 80 });
      expect(unforced.errors).toMatch(/with --ask; .+ needs --force\n$/);
      const unasked = await fixture().run('release', 'kept', '--force');
      expect(unasked).toMatchObject({ code: 80 });
      expect(unasked.errors).toMatch(/stdin is not a terminal, .*add --yes\n$/);
      expect(await fixture().json(0, 'release', 'kept', '--force', '--dry-run')).toMatchObject({
        apiVersion: 'cli.leasehold.dev/v1',
        kind: 'Release',
        lock: 'kept',
        result: 'dry-run',
        session: { state: 'live', ttlSeconds: Number.parseInt(LONG_TTL) },
      });
      expect((await fixture().mustLease('kept')).metadata.resourceVersion).toBe(
        before.metadata.resourceVersion,
      );
      expect(await fixture().eventsAbout('kept')).toEqual([]);
      expect(await program.goOn()).toMatchObject({ code: 0 });
    },
  );

  test(
    '--attempt selects and removes a holder whose annotation cannot be parsed',
    { tags: 'long' },
    async () => {
      const annotations = { 'holder.leasehold.dev/0a-1': 'v=1 x' };
      await fixture().create({ metadata: { name: 'garbled', annotations } });
      const asked = await fixture().run('release', 'garbled', '--ask', '--yes');
      expect(asked).toMatchObject({ code: 81 });
      expect(asked.errors).toMatch(/the annotation of its holder 0a-1 cannot be read\n$/);
      const words = ['release', 'garbled', '--force', '--yes', '--attempt'];
      expect(await fixture().run(...words, '0b-1')).toMatchObject({ code: 81 });
      expect(await fixture().run(...words, '0a-1')).toMatchObject({ code: 0 });
      expect(await fixture().lease('garbled')).toBeUndefined();
    },
  );
});

describe('leasehold revoke', { tags: 'long' }, () => {
  test("frees all locks of a session without waiting for the session's TTL", async () => {
    const { cluster, namespace } = fixture();
    const dead = await client(cluster, namespace, { ttl: '3600s' });
    await dead.leasehold.lock('one').acquire();
    await dead.leasehold.lock('two').acquire();
    const session = await sessionOf('one');
    const waiting = fixture().start('exec', 'one', '--', 'true');
    expect(await fixture().json(0, 'revoke', session, '--now', '--yes')).toMatchObject({
      kind: 'Revocation',
      session: { name: session },
      holds: ['one', 'two'],
      result: 'revoked',
      eventWritten: true,
    });
    expect(await waiting.finished).toMatchObject({ code: 0 });
    expect(await fixture().lease('two')).toBeUndefined();
    expect((await fixture().mustLease(session)).spec?.holderIdentity).toBe('');
    expect(await fixture().eventsAbout(session)).toEqual(['SessionRevoked']);
    const again = await fixture().json(0, 'revoke', session, '--yes');
    expect(again).toMatchObject({ result: 'already', settled: [] });
    await dead.leasehold.close();
  });

  test('rejects a Lease that is not a session', async () => {
    const program = await holder('a-lock');
    const lock = await fixture().run('revoke', 'a-lock', '--yes');
    expect(lock.code).toBe(73);
    expect(lock.errors).toMatch(/it is a lock/);
    expect((await fixture().run('revoke', 'nothing', '--yes')).code).toBe(66);
    expect(await program.goOn()).toMatchObject({ code: 0 });
  });
});

describe('leasehold resize', () => {
  test('previews the change, and admits waiters when the limit is raised', async () => {
    const { cluster, namespace } = fixture();
    const { leasehold } = await client(cluster, namespace);
    const semaphore = leasehold.semaphore('gpu', { permits: 2 });
    const held = await semaphore.acquire({ permits: 2 });
    const waiting = semaphore.acquire();
    await eventually('a waiter', () => fixture().waiters('gpu'));
    const dry = await fixture().run('resize', 'gpu', '--permits', '0', '--dry-run');
    expect(dry).toMatchObject({ code: 0, errors: '' });
    expect(dry.output).toMatch(
      /permits +2 now, 0 after this change\n +stated +2 in the configuration of the programs that use it\n/,
    );
    expect(dry.output).toMatch(
      /held +2 permits by 1 holder\n +queue +1 waiting, the first needs 1 permit\n/,
    );
    expect(dry.output).toContain(
      `leasehold resize gpu --permits 2 --stated 2 -n ${namespace} --kubeconfig `,
    );
    expect(dry.output).toMatch(/^No waiter is admitted until the limit is raised\./m);
    // The CLI does not wrap the commands that it suggests, so that users can paste them. Exclude those lines from the
    // line length check.
    const prose = dry.output.split('\n').filter((line) => !line.includes('leasehold resize gpu'));
    expect(prose.filter((line) => line.length > 80)).toEqual([]);
    const unasked = await fixture().run('resize', 'gpu', '--permits', '3');
    expect(unasked).toMatchObject({ code: 80 });
    expect(await fixture().eventsAbout('gpu')).toEqual([]);
    const resized = await fixture().run('resize', 'gpu', '--permits', '3', '--yes');
    expect(resized).toMatchObject({ code: 0, errors: '' });
    expect(resized.output).toMatch(
      /Semaphore gpu has 3 permits now; its programs are configured with 2\.\n$/,
    );
    const next = await waiting;
    expect([held.valid, next.valid]).toEqual([true, true]);
    expect(await fixture().eventsAbout('gpu')).toEqual(['Resized']);
    await Promise.all([held.release(), next.release()]);
    await leasehold.close();
    const { metadata } = await fixture().mustLease('gpu');
    expect(metadata.annotations).toEqual({ 'leasehold.dev/permits': 'limit=3 stated=2' });

    const paused = await fixture().run('resize', 'gpu', '--permits', '0', '--yes');
    expect(paused.output).toContain(`To end the pause: leasehold resume gpu -n ${namespace}`);
    const resumed = await fixture().run('resume', 'gpu', '--yes');
    expect(resumed.output).toMatch(/permits +0 now, 3 after this change\n.*\n +held +none\n/);
    expect((await fixture().mustLease('gpu')).metadata.annotations).toEqual(metadata.annotations);
  });

  test('pauses an unused lock, and `resume` admits its waiter and leaves no Lease', async () => {
    const { cluster, namespace, run } = fixture();
    const paused = await run('resize', 'db', '--permits', '0', '--yes');
    expect(paused).toMatchObject({ code: 0, errors: '' });
    expect(paused.output.replaceAll(/\s+/g, ' ')).toContain(
      'The pause blocks all programs and Pods, whatever limit they state',
    );
    expect(paused.output).toContain(
      `is paused.\nTo end the pause: leasehold resume db -n ${namespace}`,
    );
    const { leasehold } = await client(cluster, namespace);
    const waiting = leasehold.lock('db').acquire();
    await eventually('a waiter', () => fixture().waiters('db'));
    expect((await run('resume', 'db', '--yes')).output).toContain('Lock db is resumed.');
    const held = await waiting;
    expect((await run('resume', 'db', '--yes')).output).toContain('lock db is not paused');

    expect((await run('pause', 'db', '--yes')).errors).toContain('leasehold resize db --permits 0');
    expect(await run('resize', 'db', '--permits', '0', '--yes')).toMatchObject({ code: 0 });
    await held.release();
    expect(await leasehold.lock('db').tryAcquire()).toBeUndefined();
    expect(await fixture().json(0, 'resume', 'db', '--yes')).toMatchObject({ deleted: true });
    await leasehold.close();
  });

  test(
    'creates a Lease for an unused semaphore, and deletes the Lease when the original size is restored',
    { tags: 'long' },
    async () => {
      const words = ['resize', 'Gpu / EU', '--yes', '--permits'];
      const unstated = await fixture().run(...words, '5');
      expect(unstated).toMatchObject({ code: 66, output: '' });
      expect(unstated.errors).toMatch(/^leasehold: [^\n]* add --stated N [^\n]*\n$/);
      expect(await fixture().json(0, ...words, '5', '--stated', '3')).toMatchObject({
        kind: 'Resizing',
        semaphore: 'Gpu / EU',
        permits: 5,
        before: 3,
        stated: 3,
        held: 0,
        result: 'resized',
        created: true,
        deleted: false,
        confirmed: true,
        eventWritten: true,
      });
      expect(await fixture().json(0, ...words, '5')).toMatchObject({ result: 'already' });
      expect(await fixture().json(0, ...words, '3')).toMatchObject({ deleted: true });
      expect((await fixture().run(...words, '3')).code).toBe(66);
    },
  );
});
