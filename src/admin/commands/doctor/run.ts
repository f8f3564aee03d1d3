import type { Cluster } from '../../../kube/cluster.ts';
import { ttlSeconds } from '../../../util/duration.ts';
import { isLeaseholdError } from '../../../util/errors.ts';
import { openCluster } from '../../../cli-runtime/open-cluster.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { jsonLines } from '../../../cli-runtime/output/json.ts';
import { paintStdout, type Colour } from '../../../cli-runtime/output/paint.ts';
import { print, printLines } from '../../../cli-runtime/output/stdout.ts';
import { counted, printable } from '../../../cli-runtime/output/text.ts';
import { wrapped } from '../../../cli-runtime/output/wrapped.ts';
import { CHECKS, runChecks } from './checks.ts';
import { doctorContext, type DoctorFlags } from './context.ts';
import type { Finding, Level } from './finding.ts';
import { checkProgram } from './check-server.ts';

const COLOURS: Record<Level, Colour> = {
  good: 'green',
  info: 'dim',
  warning: 'yellow',
  bad: 'red',
};
const COLUMNS = 79;
const INDENT = '         ';

export async function runDoctor(flags: DoctorFlags): Promise<number> {
  const ttl = ttlSeconds(flags.ttl, '--ttl') * 1_000;
  const findings: Finding[] = [];
  for await (const finding of diagnose(flags, ttl)) {
    findings.push(finding);
    if (flags.verbose && flags.output !== 'json') await printLines(lines(finding));
  }
  const of = (wanted: Level): Finding[] => findings.filter(({ level }) => level === wanted);
  const [bad, warnings] = [of('bad'), of('warning')];
  if (flags.output === 'json') {
    const numbers = { bad: bad.length, warnings: warnings.length };
    await printLines(jsonLines({ kind: 'Diagnosis', ...numbers, findings }));
  } else if (flags.verbose) {
    await print(`\n${bad.length} bad, ${counted(warnings.length, 'warning')}\n`);
  } else {
    await printLines([...bad, ...warnings].flatMap(lines));
    const good = of('good').length;
    const facts = of('info').length;
    const rest = `${counted(good, 'check')} ${good === 1 ? 'is' : 'are'} good`;
    await print(`${rest}, ${counted(facts, 'note')}: --verbose shows them\n`);
  }
  return bad.length === 0 ? 0 : EXIT.unhealthy;
}

async function* diagnose(flags: DoctorFlags, ttl: number): AsyncGenerator<Finding> {
  yield checkProgram(process.versions.node);
  let cluster: Cluster;
  try {
    cluster = await openCluster(flags);
  } catch (error) {
    yield misconfigured(error);
    return;
  }
  try {
    yield* runChecks(CHECKS, doctorContext(cluster, flags, ttl));
  } finally {
    cluster.transport.close();
  }
}

function misconfigured(error: unknown): Finding {
  if (!isLeaseholdError(error)) throw error;
  return {
    check: 'configuration',
    level: 'bad',
    message: error.message,
    remedy:
      'set KUBECONFIG, pass --kubeconfig or --context, or give the Pod a service account (automountServiceAccountToken)',
  };
}

function lines({ level, message, remedy }: Finding): string[] {
  const [first = '', ...rest] = wrapped(printable(message), COLUMNS - INDENT.length);
  return [
    `${paintStdout(COLOURS[level], level.padEnd(INDENT.length - 1))} ${first}`,
    ...rest.map((line) => INDENT + line),
    ...(remedy === undefined
      ? []
      : wrapped(`-> ${printable(remedy)}`, COLUMNS - INDENT.length).map((line) => INDENT + line)),
  ];
}
