import { describe, expect, test } from 'vitest';
import { isSessionRevoked } from '../../src/protocol/session-lease.ts';
import { installOperator, leadingOperator, revocations } from '../../harness/pods/operator.ts';
import { LONG_TTL, expectNoTtl, holderAndWaiter, nextHolder } from './succession.ts';
import { useWorld } from './use-world.ts';

const LONG_TTL_MS = parseInt(LONG_TTL.TTL) * 1_000;
const world = useWorld();

function report(what: string, from: number, to: number): void {
  process.stdout.write(`${what}: ${to - from} ms\n`);
}

describe("when the lock holder's process is killed inside its container", () => {
  test('the supervisor hands the lock to the waiter long before the TTL expires', async () => {
    const { holder, waiter } = await holderAndWaiter(world(), LONG_TTL);
    const killedAt = await world().killProcess(holder.pod, holder.pid);
    const next = await nextHolder(world(), holder);
    report('from SIGKILL to the next holder, by the supervisor', killedAt, next.at);

    expect(next.pod).toBe(waiter);
    expectNoTtl(world());
    const [message] = await world().logs.until('the report of the supervisor', ({ text }) =>
      text.includes('died without closing its client'),
    );
    expect(message.pod).toBe(holder.pod);
    expect(message.text).toMatch(
      /revoked 1 session\(s\), cleaned up 1 lock\(s\) that it held or waited for, 1 of them now held by others/,
    );
    // The container restarts, and its new process waits for the lock.
    const [again] = await world().logs.until(
      'a new wait',
      ({ pod, event, at }) => pod === holder.pod && event === 'waiting' && at > killedAt,
    );
    expect(again.pod).toBe(holder.pod);
  });
});

describe("when the lock holder's container is killed", () => {
  test("the operator hands the lock to the waiter, and does not revoke the restarted container's session", async () => {
    await installOperator(world());
    const { holder, waiter } = await holderAndWaiter(world(), LONG_TTL);
    const { metadata } = await world().pod(holder.pod);
    const killedAt = await world().killContainer(holder.pod);
    const next = await nextHolder(world(), holder);
    report('from SIGKILL to the next holder, by the operator', killedAt, next.at);

    expect(next.pod).toBe(waiter);
    expectNoTtl(world());
    const before = await revocations(world(), 1);
    expect(before.map(({ text }) => text)).toEqual([expect.stringContaining('containerd://')]);

    // Wait until the restarted container has joined the lock's queue, and then kill the new holder. The operator must
    // revoke only the session of the killed holder, not the session of the restarted container.
    await world().logs.until(
      'a new wait',
      ({ pod, event, at }) => pod === holder.pod && event === 'waiting' && at > killedAt,
    );
    await world().killContainer(waiter);
    const third = await nextHolder(world(), next);
    expect(third.pod).toBe(holder.pod);
    expectNoTtl(world());
    const live = (await world().sessionsOf(metadata.uid)).filter(
      (session) => !isSessionRevoked(session),
    );
    expect(live).toHaveLength(1);
    expect(await revocations(world(), 2)).toHaveLength(2);
  });

  test('the lock is handed over even if the leading operator is killed at the same time', async () => {
    await installOperator(world());
    const { holder, waiter } = await holderAndWaiter(world(), LONG_TTL);
    const leader = await leadingOperator(world());
    const [, killedAt] = await Promise.all([
      world().killContainer(leader),
      world().killContainer(holder.pod),
    ]);
    const next = await nextHolder(world(), holder);
    report('from SIGKILL of both to the next holder', killedAt, next.at);

    expect(next.pod).toBe(waiter);
    expectNoTtl(world());
    await revocations(world(), 1);
  });

  test('the lock is handed over if its Pod and the leading operator are deleted during the crash delay', async () => {
    await installOperator(world());
    const { holder, waiter } = await holderAndWaiter(world(), LONG_TTL);
    const leader = await leadingOperator(world());
    const killedAt = await world().killContainer(holder.pod);
    await world().deletePod(holder.pod);
    // Kubernetes removes the Pod, and with it the session, after the kubelet has reported the end of the container.
    await world().kubectl('wait', 'pod', holder.pod, '--for', 'delete', '--timeout', '150s');
    await world().deletePod(leader);
    const next = await nextHolder(world(), holder);
    report('from SIGKILL to the next holder, across a handover of the operator', killedAt, next.at);

    expect(next.pod).toBe(waiter);
    expect(next.at - killedAt).toBeLessThan(LONG_TTL_MS);
    expectNoTtl(world());
  });
});
