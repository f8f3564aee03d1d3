/** Imitations of how CI systems start and cancel a step. Each comment names the source that the imitation follows. */
import { setTimeout as delay } from 'node:timers/promises';
import { childOf, isAlive, type Program } from '../../../harness/process/program.ts';
import type { Job } from './job.ts';

export interface Step {
  readonly program: Program;
  /** Resolves when the system would start the job's last step, such as `after_script`. */
  cancel(): Promise<void>;
}

export interface CiSystem {
  start(job: Job, script: string): Promise<Step>;
  /** Whether the system kills the job's remaining processes after the last step. */
  readonly killsLeftovers?: true;
}

/** `ProcessInvoker.cs` and `JobExtension.cs` of actions/runner. Only the step's first process is signalled. */
export const GITHUB: CiSystem = {
  killsLeftovers: true,
  async start(job, script) {
    const program = job.start(`bash -e ${await job.script(script)}`);
    const cancel = async (): Promise<void> => {
      for (const [signal, timeoutMs] of [
        ['SIGINT', 7_500],
        ['SIGTERM', 2_500],
        ['SIGKILL', Infinity],
      ] as const) {
        job.signal(signal, ({ pid }) => pid === program.pid);
        if (await exitsWithin(program.pid, timeoutMs)) break;
      }
      await closesWithin(program, 5_000);
    };
    return { program, cancel };
  },
};

/** `shells/bash.go` of gitlab-runner. The shell and its subshell trap SIGTERM, so both wait for their command. */
async function startOnGitLab(job: Job, script: string): Promise<Program> {
  const trap = `trap 'exit 1' TERM`;
  const wrapper = `${trap}\nset -e\n(${trap}; . ${await job.script(script)}) </dev/null\nexit 0`;
  return job.start(`bash ${await job.script(wrapper)}`);
}

/** `helpers/process/killer.go` of gitlab-runner. */
export const GITLAB_SHELL: CiSystem = {
  async start(job, script) {
    const program = await startOnGitLab(job, script);
    const cancel = async (): Promise<void> => {
      job.signal('SIGTERM', ({ group }) => group === program.pid);
      await closesWithin(program, 600_000);
    };
    return { program, cancel };
  },
};

/** `ContainerSigTermScriptForLinux` and `StopKillWait` of gitlab-runner. The step's shell is the container's process 1. */
export const GITLAB_DOCKER: CiSystem = {
  async start(job, script) {
    const program = await startOnGitLab(job, script);
    const signalNewestFirst = async (): Promise<void> => {
      for (const target of job.processes().slice(1).reverse()) {
        job.signal('SIGTERM', ({ pid }) => pid === target.pid);
        await exitsWithin(target.pid, 6_000, 1_000);
      }
    };
    const cancel = async (): Promise<void> => {
      const signalled = signalNewestFirst();
      await exitsWithin(program.pid, 10_000);
      job.signal('SIGTERM', ({ pid }) => pid === program.pid);
      await exitsWithin(program.pid, 10_000);
      job.killAll();
      await signalled;
    };
    return { program, cancel };
  },
};

/** `stageCancellationScript` of gitlab-runner. The deletion of the Pod is assumed to have no grace period. */
export const GITLAB_KUBERNETES: CiSystem = {
  killsLeftovers: true,
  async start(job, script) {
    const program = await startOnGitLab(job, script);
    const cancel = (): Promise<void> => {
      const shells = [program.pid, childOf(program.pid)];
      job.signal('SIGTERM', ({ parent }) => shells.includes(parent));
      return Promise.resolve();
    };
    return { program, cancel };
  },
};

/** `ProcessTree.java` of Jenkins: each process is terminated with its whole subtree, children first. There is no SIGKILL. */
export const JENKINS: CiSystem = {
  async start(job, script) {
    const program = job.start(`sh -e ${await job.script(script)}`);
    const cancel = async (): Promise<void> => {
      const snapshot = job.processes();
      const terminate = async (target: number, deadline: number): Promise<void> => {
        for (const { pid, parent } of snapshot)
          if (parent === target) await terminate(pid, deadline);
        job.signal('SIGTERM', ({ pid }) => pid === target);
        await exitsWithin(target, Math.max(10, deadline - performance.now()));
      };
      for (const { pid } of snapshot)
        if (isAlive(pid)) await terminate(pid, performance.now() + 5_000);
    };
    return { program, cancel };
  },
};

/** `internal/process` of buildkite/agent. The step's shell leads the session of a terminal. */
export function buildkite(graceMs = 9_000): CiSystem {
  return {
    async start(job, script) {
      const line = `exec bash -e -c "$(cat ${await job.script(script)})"`;
      const program = job.start(`env SHELL=/bin/sh script -qefc '${line}' /dev/null`);
      const cancel = async (): Promise<void> => {
        const leader = childOf(program.pid);
        job.signal('SIGTERM', ({ group }) => group === leader);
        if (await exitsWithin(leader, graceMs)) return;
        job.signal('SIGKILL', ({ group }) => group === leader);
      };
      return { program, cancel };
    },
  };
}

/** `cmd/entrypoint/runner.go` of Tekton, and `emissary.go` of Argo Workflows. The container ends with the step's first process. */
export function podStep(graceMs = 30_000): CiSystem {
  return {
    async start(job, script) {
      const program = job.start(`sh -e ${await job.script(script)}`);
      const cancel = async (): Promise<void> => {
        job.signal('SIGTERM', ({ group }) => group === program.pid);
        await exitsWithin(program.pid, graceMs);
        job.killAll();
      };
      return { program, cancel };
    },
  };
}

/** systemd.kill(5), with `KillMode=mixed`. The script is a line such as `ExecStart=leasehold exec`. */
export const SYSTEMD: CiSystem = {
  start(job, script) {
    const program = job.start(script.replace(/^ExecStart=/, ''));
    const cancel = async (): Promise<void> => {
      job.signal('SIGTERM', ({ pid }) => pid === program.pid);
      await exitsWithin(program.pid, 90_000);
      job.killAll();
    };
    return Promise.resolve({ program, cancel });
  },
};

async function exitsWithin(pid: number, timeoutMs: number, pollMs = 10): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (isAlive(pid) && performance.now() < deadline) await delay(pollMs);
  return !isAlive(pid);
}

/** Waits until no process has the program's stdout or stderr open. */
async function closesWithin(program: Program, timeoutMs: number): Promise<void> {
  await Promise.race([program.finished, delay(timeoutMs, undefined, { ref: false })]);
}
