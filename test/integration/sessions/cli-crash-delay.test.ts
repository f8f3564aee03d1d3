/** Only the command of `exec` or `elect` dies, while leasehold lives on. */
import { describe, expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const CRASHED = /the command was killed: waiting (\S+) s/;

/** Returns for how many seconds leasehold says that it waits after this script. */
async function delayAfter(script: string, ...args: readonly string[]): Promise<string | undefined> {
  const { errors } = await fixture().run(...args, '--', 'sh', '-c', `ulimit -c 0; ${script}`);
  return CRASHED.exec(errors)?.[1];
}

test.each(['exec', 'elect'])(
  '%s passes on 3 s after its command was killed, even if it gets SIGTERM meanwhile',
  async (verb) => {
    const name = `killed-${verb}`;
    const first = fixture().start(verb, name, '--', 'sh', '-c', 'echo "pid $$"; exec sleep 1000');
    const [, pid] = await first.printed(/pid (\d+)\n/);
    const next = fixture().start(verb, name, '--', 'echo', 'next');
    const killedAt = performance.now();
    process.kill(Number(pid), 'SIGKILL');
    await first.printedToStderr(CRASHED);
    first.child.kill('SIGTERM');
    await next.printed(/next/);
    expect(performance.now() - killedAt).toBeGreaterThanOrEqual(3_000);
    expect(await first.finished).toMatchObject({ code: 137 });
    expect(await next.finished).toMatchObject({ code: 0 });
  },
);

describe('the delay after a command', { tags: 'long' }, () => {
  test.each([
    ['1', 'kill -SEGV $$', ['exec', 'a', '--crash-delay', '1s']],
    ['1', 'sh -c "kill -ABRT \\$\\$"; exit $?', ['elect', 'b', '--crash-delay', '1s']],
    ['2', 'kill -KILL $$', ['exec', 'c', '--ttl', '10s']],
    ['4', 'kill -KILL $$', ['exec', 'd', '--lock-delay', '1s']],
    ['1', 'kill -KILL $$', ['exec', 'e', '--lock-delay', '1s', '--crash-delay', '0s']],
    [undefined, 'kill -KILL $$', ['exec', 'f', '--crash-delay', '0s']],
    [undefined, 'kill -TERM $$', ['exec', 'g', '--lock-delay', '1s']],
    [undefined, 'exit 1', ['elect', 'h']],
  ])('is %s s for `%s` under %j', async (seconds, script, args) => {
    expect(await delayAfter(script, ...args)).toBe(seconds);
  });
});

test('a crash delay of over 3 s is refused', async () => {
  const { code, errors } = await fixture().run('exec', 'x', '--crash-delay', '4s', '--', 'true');
  expect(code).toBe(64);
  expect(errors).toMatch(/--crash-delay is "4s": give '0s' to '3s'/);
});
