import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Lease } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { isSessionRevoked, isSession } from '../../../src/protocol/session-lease.ts';
import { asLease } from '../../../src/kube/lease/lease-shape.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { Child } from '../../../harness/process/child.ts';
import {
  ELECTION,
  type DeadHolderCreated,
  type ClientSettings,
  type FromClient,
} from './protocol.ts';
import { Faults } from './faults.ts';
import { Rival } from './rival.ts';
import type { Sample } from './sample.ts';
import { judge, judgeLoad, type LoadVerdict, type Verdict } from './verdict.ts';

export interface SoakResult {
  readonly milliseconds: number;
  readonly samples: readonly Sample[];
  readonly verdicts: readonly Verdict[];
  readonly load: LoadVerdict;
  /**
   * The number of sessions that `close()` could not delete because the API server was unresponsive. A session is
   * counted only if its client reported the failed deletion.
   */
  readonly lapsed: number;
  readonly faults: Readonly<Record<string, number>>;
  /** The client's final message, or undefined if the client did not get that far. */
  readonly end: Extract<FromClient, { type: 'end' }> | undefined;
  /** The problems found. Empty if no resource grew and nothing was left behind. */
  readonly complaints: readonly string[];
}

/**
 * V8 flags that keep the memory use of V8 itself constant, so that the test does not report a false leak. Without the
 * flags, compiled code and type feedback change the heap size by several MiB over tens of thousands of operations. The
 * young generation would also grow by up to 120 MiB under load, and never shrink.
 */
const STABLE_V8_FLAGS = [
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  '--no-flush-bytecode',
  '--invocation-count-for-feedback-allocation=1000000000',
  '--max-semi-space-size=2',
];
/** The runner kills the client process if the process is still alive this long after its final message. */
const EXIT_TIMEOUT_MS = 30_000;
/**
 * The client process must exit within this time after its final message. The value is generous to allow for a busy
 * machine.
 */
const PROMPT_EXIT_MS = 5_000;
/**
 * Extra time after the end of the run. Within this time, the client must finish its pending operations and close its
 * idle connections.
 */
const FINISH_TIMEOUT_MS = 180_000;
/** Faults stop this long before the end, so that the client's last requests can complete. */
const CALM_MS = 10_000;

/** Runs one client with all features on an embedded API server, with a competing client and injected faults. */
export async function soak(
  milliseconds: number,
  onSample: (sample: Sample) => void,
): Promise<SoakResult> {
  await using server = await ApiServer.start();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-soak-'));
  const kubeconfig = join(directory, 'kubeconfig');
  const token = server.token({ user: 'soak', groups: ['system:masters'] });
  await writeFile(kubeconfig, server.kubeconfig({ token }), { mode: 0o600 });
  const rival = await Rival.start(server);
  const faults = new Faults(server, token);
  const calm = new AbortController();
  const faulting = faults.run(calm.signal);

  const samples: Sample[] = [];
  let end: SoakResult['end'];
  const settings: ClientSettings = { kubeconfig, milliseconds };
  const onMessage = (message: FromClient): void => {
    if (message.type === 'sample') {
      samples.push(message.sample);
      onSample(message.sample);
    } else if (message.type === 'bury') {
      faults.createDeadHolder(message.lock);
      client.send({ buried: message.lock });
    } else {
      end = message;
      endedAt = performance.now();
      clearTimeout(killer);
      killer = setTimeout(() => client.kill(), EXIT_TIMEOUT_MS);
    }
  };
  const program = join(import.meta.dirname, 'client.ts');
  const execArgv = ['--expose-gc', ...STABLE_V8_FLAGS];
  const client = new Child<FromClient, DeadHolderCreated>('client', program, settings, onMessage, {
    execArgv,
  });
  const calmer = setTimeout(() => calm.abort(), Math.max(0, milliseconds - CALM_MS));
  let killer = setTimeout(() => client.kill(), milliseconds + FINISH_TIMEOUT_MS);
  let endedAt = Number.POSITIVE_INFINITY;
  const { at, code, signal, errors } = await client.died;
  const tookToExit = at - endedAt;
  clearTimeout(killer);
  clearTimeout(calmer);
  calm.abort();
  await faulting;
  await rival.stop();
  await rm(directory, { recursive: true });

  const verdicts = judge(samples, milliseconds);
  const load = judgeLoad(samples, milliseconds);
  const complaints = verdicts
    .filter(({ flat }) => !flat)
    .map(({ figure }) => `${figure} is not flat`);
  if (!load.even) complaints.push('the load was not the same throughout');
  if (code !== 0) complaints.push(`the client ended with ${String(signal ?? code)}: ${errors}`);
  if (!end) complaints.push('the client did not finish');
  if (end && end.left.length > 0) complaints.push(`left after close(): ${end.left.join(', ')}`);
  if (end && tookToExit > PROMPT_EXIT_MS)
    complaints.push('the client did not exit at once after close()');
  for (const warning of end?.warnings ?? []) complaints.push(`warning: ${warning}`);
  const stored = server.handler.store.list('leases').map((one) => asLease(one));
  // A client cannot delete its session while the API server is unresponsive. The session then expires, as it would
  // after a crash.
  const unwritten = end?.unwritten ?? [];
  const lapsed = stored.filter((lease) => {
    return !isSessionRevoked(lease) && unwritten.includes(lease.metadata.name);
  }).length;
  if (lapsed > (faults.counts['API server silent'] ?? 0)) {
    complaints.push(`${lapsed} sessions were not deleted by close()`);
  }
  const leases = leakedLeases(stored, unwritten);
  if (leases.length > 0) complaints.push(`Leases left behind: ${leases.slice(0, 10).join(', ')}`);
  return { milliseconds, samples, verdicts, load, lapsed, faults: faults.counts, end, complaints };
}

/**
 * Returns the leaked Leases. These are live sessions, locks that refer to a live session, and an election that still
 * has a holder. A lock whose holder has a revoked session is not a leak, because the next caller cleans up that lock.
 *
 * @param unwritten - sessions that a client failed to delete. They are ignored, because they expire after their TTL.
 */
function leakedLeases(leases: readonly Lease[], unwritten: readonly string[]): string[] {
  const sessions = leases.filter((lease) => {
    return isSession(lease) && !isSessionRevoked(lease) && !unwritten.includes(lease.metadata.name);
  });
  const living = new Set(sessions.map(({ metadata }) => metadata.name));
  return leases
    .filter((lease) => {
      if (isSession(lease)) return living.has(lease.metadata.name);
      if (lease.metadata.name === ELECTION) return !isSessionRevoked(lease);
      const { holders, queue } = parseRecord(lease);
      return [...holders, ...queue].some(({ session }) => living.has(session));
    })
    .map(({ metadata, spec }) => {
      const holder = metadata.name === ELECTION ? ` of ${spec?.holderIdentity ?? ''}` : '';
      return `${metadata.name}${holder}`;
    });
}
