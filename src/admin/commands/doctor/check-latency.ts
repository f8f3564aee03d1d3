import { randomBytes } from 'node:crypto';
import type { Cluster } from '../../../kube/cluster.ts';
import { microTime, type Lease } from '../../../protocol/lease.ts';
import { MARGIN, renewalInterval } from '../../../protocol/validity.ts';
import { leaseApi, type LeaseApi } from '../../../kube/lease/lease-api.ts';
import { isMissing, type Outcome } from '../../../kube/outcome.ts';
import { lacksPermission } from '../../../kube/rejection.ts';
import { errorOf } from '../../../kube/status-error.ts';
import type { Finding } from './finding.ts';

const MAX_READS = 40;
const MAX_WRITES = 10;
/** The minimum number of latency samples. If the API server is slow, the measurement stops after this many samples. */
const MIN_SAMPLES = 5;
const MAX_MEASURE_MS = 5_000;
const DEADLINE_MS = 5_000;
/** A typical outage when an API server restarts or etcd elects a leader. */
const USUAL_OUTAGE_MS = 3_000;

export interface Latency {
  readonly median: number;
  readonly p99: number;
}

/**
 * Measures the latency of reading a Lease. Sends one warm-up GET and 40 measured GETs, or fewer if the API server is
 * slow.
 */
export async function checkReads(
  cluster: Cluster,
  ttl: number,
): Promise<{ finding: Finding; latency: Latency | undefined }> {
  const { transport, namespace } = cluster;
  const api = leaseApi(transport, namespace, DEADLINE_MS);
  const name = probeName();
  const times: number[] = [];
  // The first read also opens the connection, so it does not count.
  for (let read = 0; read <= MAX_READS && !hasEnoughSamples(times); read += 1) {
    const from = performance.now();
    const outcome = await api.get(name);
    if (outcome.kind !== 'done' && !isMissing(outcome)) {
      return { finding: failed('latency', outcome, 'read a Lease'), latency: undefined };
    }
    if (read > 0) times.push(performance.now() - from);
  }
  const latency = latencyOf(times);
  return {
    finding: rateLatency('latency', `${times.length} reads of a Lease`, latency, ttl),
    latency,
  };
}

/** Measures write latency by creating and deleting temporary Leases. Sends 10 POSTs and 10 DELETEs. */
export async function checkWrites(cluster: Cluster, ttl: number): Promise<Finding> {
  const { transport, namespace, clock } = cluster;
  const api = leaseApi(transport, namespace, DEADLINE_MS);
  const times: number[] = [];
  for (let write = 0; write < MAX_WRITES && !hasEnoughSamples(times); write += 1) {
    const name = probeName();
    const from = performance.now();
    const created = await api.create(probe(name, namespace, microTime(clock.wall())));
    if (created.kind !== 'done') {
      await cleanUp(api, name, created);
      return failed('writes', created, 'create a Lease');
    }
    const removed = await api.remove(created.body);
    if (removed.kind !== 'done') {
      await cleanUp(api, name, removed);
      return failed('writes', removed, `delete Lease ${name}, which may be left behind`);
    }
    times.push((performance.now() - from) / 2);
  }
  return rateLatency(
    'writes',
    `${times.length} creates and deletes of a Lease`,
    latencyOf(times),
    ttl,
  );
}

/**
 * Checks how long an API server outage can last before locks with this TTL are lost.
 *
 * @param ttl - milliseconds
 */
export function checkTtl(ttl: number, latency: Latency | undefined): Finding {
  const renewEvery = renewalInterval(ttl);
  // Retries become more frequent as the end of validity comes closer.
  const retryEvery = Math.min(ttl / 15, 500);
  // Compute the longest API server outage that a lock survives. In the worst case, the outage starts just before a
  // renewal and ends just after a failed retry. So subtract one renewal interval and one retry interval.
  const left = ttl * (1 - MARGIN) - renewEvery - retryEvery - 2 * (latency?.p99 ?? 0);
  const tolerated = Math.max(0, left);
  const message = `with a ttl of ${seconds(ttl)}, locks are lost if the API server is down for more than ${seconds(tolerated)}, and a crash blocks a lock for ${seconds(ttl)}`;
  const data = { ttlSeconds: ttl / 1_000, toleratedOutageSeconds: tolerated / 1_000 };
  const base = { check: 'ttl', message, data };
  if (tolerated >= USUAL_OUTAGE_MS) return { ...base, level: 'good' };
  return {
    ...base,
    level: tolerated > 0 ? 'warning' : 'bad',
    remedy: `a restart of the API server or of etcd takes ${seconds(USUAL_OUTAGE_MS)} or longer: use a longer ttl`,
  };
}

/**
 * Computes the median and the 99th percentile.
 *
 * @param times - milliseconds, in any order; at least one
 */
export function latencyOf(times: readonly number[]): Latency {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (quantile: number): number =>
    sorted[Math.min(sorted.length - 1, Math.ceil(quantile * sorted.length) - 1)] ?? 0;
  return { median: at(0.5), p99: at(0.99) };
}

/**
 * Rates the latency against the TTL. A session is lost if a renewal takes 40 % of the TTL, and peaks of latency are far
 * higher than what a short sample shows.
 */
export function rateLatency(check: string, what: string, latency: Latency, ttl: number): Finding {
  const { median, p99 } = latency;
  const message = `${what}: median ${milliseconds(median)}, p99 ${milliseconds(p99)}`;
  const data = { medianMilliseconds: median, p99Milliseconds: p99 };
  const base = { check, message, data };
  if (p99 < ttl / 30) return { ...base, level: 'good' };
  const remedy = `renewals every ${seconds(renewalInterval(ttl))} are at risk with this API server latency: check its load (API priority and fairness, etcd's disks) and the network, or use a longer ttl`;
  return { ...base, level: p99 < ttl / 6 ? 'warning' : 'bad', remedy };
}

function hasEnoughSamples(times: readonly number[]): boolean {
  const spent = times.reduce((sum, time) => sum + time, 0);
  return times.length >= MIN_SAMPLES && spent > MAX_MEASURE_MS;
}

function probeName(): string {
  return `leasehold-doctor-${randomBytes(6).toString('hex')}`;
}

function probe(name: string, namespace: string, now: string): Lease {
  return {
    metadata: { name, namespace },
    spec: {
      holderIdentity: 'leasehold-doctor',
      leaseDurationSeconds: 1,
      acquireTime: now,
      renewTime: now,
    },
  };
}

/**
 * Deletes the temporary Lease if a write got no response, because the Lease may still exist. Deleting is safe: the name
 * is random, so no other client uses it.
 */
async function cleanUp(api: LeaseApi, name: string, outcome: Outcome<unknown>): Promise<void> {
  if (outcome.kind !== 'unknown') return;
  const read = await api.get(name);
  if (read.kind === 'done') await api.remove(read.body);
}

function failed(
  check: string,
  outcome: Exclude<Outcome<unknown>, { kind: 'done' }>,
  action: string,
): Finding {
  const isForbidden = lacksPermission(outcome);
  return {
    check,
    level: isForbidden ? 'info' : 'bad',
    message: isForbidden
      ? `not measured: not permitted to ${action}`
      : errorOf(outcome, action).message,
    remedy: isForbidden
      ? 'to measure the latency, run this as a user with that permission'
      : 'fix that error, and run this command again',
  };
}

function seconds(value: number): string {
  return `${Math.round(value / 100) / 10}s`;
}

function milliseconds(value: number): string {
  return value < 10 ? `${value.toFixed(1)}ms` : `${Math.round(value)}ms`;
}
