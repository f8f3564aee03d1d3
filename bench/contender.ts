import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { parseEvent } from '../harness/cluster/elector.ts';
import { findElector } from '../harness/cluster/binaries.ts';
import type { Line } from '../harness/pods/pod-logs.ts';
import type { World } from '../harness/pods/world.ts';

const root = join(import.meta.dirname, '..');
/**
 * The TTL for all compared systems that use expiry to detect a dead holder. The value is client-go's default lease
 * duration.
 */
export const ttlMilliseconds = 15_000;

/**
 * One of the lock implementations that the benchmark compares. Each implementation runs in a Pod, which acquires a lock
 * and never releases it.
 */
export interface Contender {
  readonly name: string;
  /** Returns the spec of a Pod that requests the named lock. */
  podSpec(lock: string): object;
  /** Parses a log line into an event: `waiting`, or `holds` with the time and the PID. */
  parseLine(line: Line): Line;
}

/** The address at which Pods reach the server of a third-party system, such as Redis. */
export interface Server {
  readonly host: string;
  readonly port: number;
}

interface Mount {
  readonly at: string;
  readonly source: object;
}

const asWritten = (line: Line): Line => line;

/** The test application under `leasehold run`, as users deploy it. All of its Pods request the same lock. */
export function supervised(world: World): Contender {
  return { name: 'supervised', podSpec: () => world.podOf('hold'), parseLine: asWritten };
}

/** The test application without `leasehold run`. Its container exits when the process dies. */
export function alone(world: World): Contender {
  const command = ['node', 'example/app.ts', 'hold'];
  const app = { at: '/app/example', source: { configMap: { name: 'app' } } };
  return {
    name: 'alone',
    podSpec: () => podSpec(world, command, [app], { TTL: `${String(ttlMilliseconds)}ms` }),
    parseLine: asWritten,
  };
}

/** client-go's leader election with its default times. */
export async function clientGo(world: World): Promise<Contender> {
  const elector = { at: '/elector', source: onHost(await findElector(), 'File') };
  return {
    name: 'client-go',
    podSpec(lock) {
      const command = ['/elector', `--namespace=${world.namespace}`, `--name=${lock}`];
      return podSpec(world, command, [elector]);
    },
    parseLine(line) {
      // Lines that are not JSON are client-go's own log.
      if (!line.text.startsWith('{')) return line;
      const { type, leader, unixMilliseconds: at } = parseEvent(line.text);
      if (type === 'started-leading') return { ...line, event: 'holds', at, pid: 1 };
      const isOther = type === 'new-leader' && !leader.startsWith(`${line.pod}_`);
      return isOther ? { ...line, event: 'waiting', at, pid: 1 } : line;
    },
  };
}

/** PostgreSQL's advisory lock, or redlock on one Redis; see `peers/contender.ts`. */
export function peer(world: World, name: 'postgres' | 'redlock', server: Server): Contender {
  const mounts = ['bench/peers', 'node_modules'].map((directory) => ({
    at: `/bench/${directory}`,
    source: onHost(realpathSync(join(root, directory)), 'Directory'),
  }));
  const environment = {
    PEER_HOST: server.host,
    PEER_PORT: String(server.port),
    PEER_TTL_MILLISECONDS: String(ttlMilliseconds),
  };
  return {
    name,
    podSpec(lock) {
      const command = ['node', '/bench/bench/peers/contender.ts', name, lock];
      return podSpec(world, command, mounts, environment);
    },
    parseLine: asWritten,
  };
}

/** Returns a hostPath volume. The node runs on this machine, so files can be mounted instead of built into an image. */
function onHost(path: string, type: 'File' | 'Directory'): object {
  return { hostPath: { path, type } };
}

function podSpec(
  world: World,
  command: readonly string[],
  mounts: readonly Mount[],
  environment: Readonly<Record<string, string>> = {},
): object {
  const volumes = mounts.map(({ at, source }, index) => ({
    name: `v${String(index)}`,
    at,
    source,
  }));
  return {
    serviceAccountName: 'application',
    enableServiceLinks: false,
    containers: [
      {
        name: 'main',
        image: world.surroundings.image,
        imagePullPolicy: 'IfNotPresent',
        command,
        env: Object.entries(environment).map(([name, value]) => ({ name, value })),
        // Request the same resources as the test application, so that all compared Pods get the same CPU share.
        resources: { requests: { cpu: '100m', memory: '128Mi' } },
        volumeMounts: volumes.map(({ name, at }) => ({ name, mountPath: at, readOnly: true })),
      },
    ],
    volumes: volumes.map(({ name, source }) => ({ name, ...source })),
  };
}
