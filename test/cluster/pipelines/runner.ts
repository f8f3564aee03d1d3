/** A CI runner that executes the commands of the guide with real tools. */
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { CLEAR, FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { commandOn } from '../../../harness/docs/commands.ts';
import { rows } from '../../../harness/docs/tables.ts';
import { MAIN, Program } from '../../../harness/process/program.ts';
import type { useFixture } from '../../support/fixture.ts';

export type Fixture = ReturnType<ReturnType<typeof useFixture>>;

export const GUIDE = 'docs/guides/exec.md';
export const RESERVATIONS = 'docs/guides/reservations.md';

type Variables = Readonly<Record<string, string>>;

export interface Runner {
  /** The working directory, which is also `$HOME`. Its folder `bin` comes first in the `PATH`. */
  readonly directory: string;
  /** Starts a command line. The shell replaces itself, so that signals reach the command. */
  start(line: string, variables?: Variables): Program;
  /** Runs a command line that must succeed, and resolves with its stdout. */
  run(line: string, variables?: Variables): Promise<string>;
  /** Writes an executable file into the working directory. */
  write(path: string, text: string): Promise<void>;
  untilWaiters(lock: string, count: number): Promise<void>;
  /** Blocks all traffic to the API server until a lock with twice the default TTL is lost. */
  stallApiServer(): Promise<void>;
}

export function guideCommand(start: string): string {
  return commandOn(GUIDE, start);
}

export function reservationCommand(start: string): string {
  return commandOn(RESERVATIONS, start);
}

/** Returns a `leasehold exec` command as the guide's table writes it for a CI system. */
export function stepOn(system: string, command: string): string {
  const [, , cell = ''] = rows(GUIDE, 'system').find(([, name]) => name === system) ?? [];
  const [, prefix] = /^`(.*)leasehold exec …`/.exec(cell) ?? [];
  if (prefix === undefined) throw new Error(`${GUIDE} has no command for ${system}`);
  return prefix + command;
}

/** @param tools - the path of each program, by its name in the guide */
export async function createRunner(
  fixture: Fixture,
  tools: Readonly<Record<string, string>>,
): Promise<Runner> {
  const { cluster, namespace, directory } = fixture;
  const url = new URL(cluster.url);
  const proxy = await FaultProxy.start([Number(url.port)]);
  onTestFinished(() => proxy.close());
  url.port = String(proxy.port);

  const write = async (path: string, text: string): Promise<void> => {
    await mkdir(dirname(join(directory, path)), { recursive: true });
    await writeFile(join(directory, path), text, { mode: 0o700 });
  };
  const config = JSON.parse(cluster.kubeconfig().replace(cluster.url, url.origin)) as {
    contexts: { context: { namespace?: string } }[];
  };
  for (const { context } of config.contexts) context.namespace = namespace;
  await write('kubeconfig', JSON.stringify(config));
  await write('bin/leasehold', `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`);
  for (const [name, path] of Object.entries(tools))
    await symlink(path, join(directory, 'bin', name));

  const environment = {
    HOME: directory,
    PATH: [join(directory, 'bin'), process.env.PATH].join(delimiter),
    KUBECONFIG: join(directory, 'kubeconfig'),
    HELM_NAMESPACE: namespace,
  };
  const start = (line: string, variables?: Variables): Program =>
    Program.spawn('sh', ['-c', `cd && exec ${line}`], { ...environment, ...variables });
  return {
    directory,
    start,
    write,
    async run(line, variables) {
      const { code, output, errors } = await start(line, variables).finished;
      expect(code, output + errors).toBe(0);
      return output;
    },
    async untilWaiters(lock, count) {
      await expect.poll(() => fixture.waiters(lock)).toBe(count);
    },
    async stallApiServer() {
      const control = start(`leasehold exec control --ttl 30s -- sh -c 'echo up; read line'`);
      await control.printed(/up/);
      const blocked = { ...CLEAR, blocked: true };
      proxy.set(blocked, blocked);
      expect(await control.finished).toMatchObject({ code: 79 });
      proxy.heal();
    },
  };
}
