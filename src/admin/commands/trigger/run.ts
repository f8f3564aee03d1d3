import { randomBytes } from 'node:crypto';
import { unlessThrown } from '../../../util/errors.ts';
import { checkRepeatable, parseTick } from '../../../protocol/repeated-tick.ts';
import { currentPlan } from '../../../protocol/schedule-change.ts';
import { tickOf } from '../../../protocol/schedule.ts';
import { ticksOf } from '../../../protocol/ticks.ts';
import { awaitRun, requestRun } from '../../../primitives/schedule/pause-and-trigger.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import type { RepairFlags } from '../../repair/options.ts';
import { repair } from '../../repair/repair-run.ts';
import { type JobAction, withJob, show, tickText, reportDeleted } from '../../repair/jobs.ts';

export interface TriggerFlags extends RepairFlags {
  readonly tick?: string | undefined;
}

export function runTrigger(name: string, flags: TriggerFlags): Promise<number> {
  const tick = flags.tick === undefined ? undefined : parseTick(flags.tick, '--tick');
  const onJob: JobAction = async (run, job) => {
    const { record, now } = job;
    const lease = record.lease.metadata.name;
    if (tick !== undefined) {
      const plan = currentPlan(record);
      checkRepeatable(
        record,
        { name, ticks: plan && unlessThrown(() => ticksOf(plan)) },
        tick,
        now(),
      );
    }
    run.about('Trigger', { job: name });
    show(run, name, job, tick);
    const when = record.run ? 'after the current run, if that ends within a minute' : 'immediately';
    run.paragraph(
      tick === undefined
        ? `One process runs the job once, ${when}. The work gets the current time as its tick.`
        : `One process runs this tick, ${when}. Work that an earlier run has done for it may be done again.`,
    );
    const declined = await run.confirm('Run it?');
    if (declined !== undefined) return declined;
    const wanted = { id: randomBytes(6).toString('hex'), at: now(), tick };
    const request = await requestRun(run.casContext, lease, wanted);
    if (!request) return reportDeleted(run, name);
    const eventWritten = await run.note(record.lease, {
      type: 'Normal',
      reason: 'Triggered',
      message: `the job was triggered${tick === undefined ? '' : ` for ${tickText(tick)}`} by leasehold trigger`,
    });
    run.line('The run was requested; waiting for a process to start it.');
    const outcome = await awaitRun(run.casContext, record.lease, request);
    if (outcome.kind === 'missing') {
      run.printError(
        `the Lease of job ${name} was deleted before a run was seen: check in the application's logs whether the job ran, and otherwise trigger it again`,
      );
      await run.report({ result: 'missing', eventWritten });
      return EXIT.noSuchName;
    }
    if (outcome.kind === 'not-begun') {
      run.printError(
        `no process started the run within a minute, so the request was withdrawn: check that a process ${tick === undefined ? '' : 'with leasehold 0.12.0 or later '}runs job ${name}, and that no other run or retry is pending: ${cmd`leasehold describe ${name} -n ${run.namespace}`}`,
      );
      await run.report({ result: 'not-begun', eventWritten });
      return EXIT.timeout;
    }
    const { process } = outcome.run;
    run.line(`Job ${name} is running in ${process}.`);
    await run.report({
      result: 'began',
      process,
      tick: new Date(tickOf(outcome.run)).toISOString(),
      eventWritten,
    });
    return 0;
  };
  return repair(flags, (run) => withJob(run, name, onJob));
}
