import { join } from 'node:path';
import { APIS } from '../../harness/clients/driver.ts';
import { MAIN, Program } from '../../harness/process/program.ts';
import type { EntryPoint, Kind } from '../standalone/contract/rules.ts';
import { ROOT } from '../../harness/util/root.ts';

/** What the program does under its hold: see README.md. */
export type Work =
  | 'abort'
  | 'linger'
  | 'ignore'
  | 'overrun'
  | 'return'
  | 'fail'
  | 'nest'
  | 'time-out'
  | 'unitless'
  | 'drain'
  | 'release'
  | 'cancel'
  | 'inner'
  | 'save'
  | 'subtask'
  | 'lose-inner'
  | 'release-after-loss'
  | 'clean-up'
  | 'quit'
  | 'batch'
  | 'ignore-once'
  | 'fail-late';

export interface Task {
  readonly kind: Kind;
  readonly name: string;
  readonly work: Work;
}

/** Returns the command line of a program. */
type Launcher = (task: Task) => readonly string[];

function node(entryPoint: string): Launcher {
  const program = join(ROOT, 'harness/clients/node/rule.ts');
  return ({ kind, name, work }) => [process.execPath, program, MAIN, entryPoint, kind, name, work];
}

/** @param prefix - returns the words before the name */
function command(prefix: (task: Task) => readonly string[]): Launcher {
  const launch: Launcher = (task) => {
    const started = 'echo "started $$ $LEASEHOLD_FENCE"';
    const line = [...prefix(task), task.name, '--'];
    switch (task.work) {
      case 'nest':
        return [...line, ...launch({ ...task, work: 'abort' })];
      case 'fail':
        return [...line, 'sh', '-c', `${started}; exit 1`];
      case 'ignore':
      case 'overrun':
        return [...line, 'sh', '-c', `trap '' TERM; ${started}; exec sleep 3600`];
      case 'drain':
        return [...line, 'sh', '-c', `trap 'exit 0' TERM; ${started}; while :; do sleep 1; done`];
      case 'linger': {
        const trap = `trap 'echo told; read -r _; exit' TERM`;
        return [...line, 'sh', '-c', `${trap}; ${started}; while :; do sleep 1; done`];
      }
      default:
        return [...line, 'sh', '-c', `${started}; exec sleep 3600`];
    }
  };
  return launch;
}

function cli(name: 'exec' | 'elect'): Launcher {
  return command(({ kind, work }) => [
    ...[process.execPath, MAIN, name, '--ttl', work === 'unitless' ? '15' : '15s'],
    ...(work === 'time-out' ? ['--timeout', '3s'] : []),
    ...(kind === 'permit' ? ['--permits', '1'] : []),
  ]);
}

const bash = command(({ kind, work }) => [
  ...['bash', '-c', `source '${join(ROOT, 'clients/bash/leasehold.sh')}'; leasehold_run "$@"`, '-'],
  ...['--wait', work === 'time-out' ? '3s' : '1h'],
  ...(work === 'unitless' ? ['--atMost', '15'] : []),
  ...(kind === 'permit' ? ['--permits', '1'] : []),
]);

const DIRECT: Partial<Record<EntryPoint, Launcher>> = {
  run: node('run'),
  acquire: node('acquire'),
  'lock server': node('server'),
  NestJS: node('nest'),
  redlock: node('redlock'),
  exec: cli('exec'),
  elect: cli('elect'),
};

const THROUGH_SIDECAR: Partial<Record<EntryPoint, Launcher>> = { bash };
for (const { title, language, args } of APIS) {
  THROUGH_SIDECAR[title as EntryPoint] = ({ kind, name, work }) => {
    const driver = join(process.env.LEASEHOLD_DRIVERS ?? '', language, 'driver');
    return [driver, 'rule', ...args, kind, name, work];
  };
}

export function usesSidecar(entryPoint: EntryPoint): boolean {
  return entryPoint in THROUGH_SIDECAR;
}

export function startProgram(
  entryPoint: EntryPoint,
  task: Task,
  env: { readonly KUBECONFIG: string; readonly LEASEHOLD_URL: string },
): Program {
  const launch = DIRECT[entryPoint] ?? THROUGH_SIDECAR[entryPoint];
  if (!launch) throw new Error(`the entry point ${entryPoint} has no program`);
  const [file = '', ...args] = launch(task);
  return Program.spawn(file, args, env);
}
