import { momentOf, type Kind, type Page } from '../shared/messages.ts';
import { durationText, printable } from '../../cli-runtime/output/text.ts';
import type {
  ElectionView,
  LastRunView,
  ScheduleView,
  SessionView,
  StateView,
} from '../../inspect/views.ts';
import { LockPart } from './lock-part.tsx';
import { Command, Facts, Moment, nodeOf, Section, State, Table } from './parts.tsx';
import { hashOf } from './route.ts';
import { ServerPart } from './server-part.tsx';
import { now } from './store.ts';
import { clockText } from './times.ts';

/** Shows the content of the subject's Lease. */
export function ViewOf({ page }: { page: Page }) {
  const { view, shards, subject, ticks, terraform, pods } = page;
  if (subject.kind === 'shards') return <Shards shards={shards} />;
  if (terraform) return <TerraformPart lock={terraform} />;
  switch (view?.kind) {
    case 'Lock':
      return <LockPart view={view} />;
    case 'Election':
      return <ElectionPart view={view} />;
    case 'Schedule':
      return <JobPart view={view} ticks={ticks} />;
    case 'LockServer':
      return <ServerPart view={view} pods={pods} />;
    case 'Session':
      return <ProcessPart view={view} />;
    case 'State':
      return <StatePart view={view} />;
    default:
      return <p class="calm">{absence(page)}</p>;
  }
}

const ABSENCES: Readonly<Partial<Record<Kind, string>>> = {
  lock: 'This lock is not in use, so it has no Lease.',
  served: 'This lock has no holder and no waiters.',
  terraform: 'It is not locked now.',
};

function absence({ subject, served }: Page): string {
  if (served?.problem !== undefined)
    return `The lock server cannot be queried: ${printable(served.problem)}.`;
  return ABSENCES[subject.kind] ?? 'There is no Lease of this name now.';
}

function Shards({ shards }: Pick<Page, 'shards'>) {
  return (
    <Section title="Shard owners">
      <Table
        titles={['Shard', 'Process', 'State', 'Since']}
        lines={shards.map((row) => ({
          key: row.lease,
          cells: [
            <a href={hashOf(row)}>{row.name}</a>,
            printable(row.who) || 'nobody',
            <State tone={row.tone}>{row.state}</State>,
            <Moment at={row.since} />,
          ],
        }))}
      />
    </Section>
  );
}

/** Who has locked a state of Terraform or OpenTofu, and how to unlock it. */
function TerraformPart({ lock }: { lock: NonNullable<Page['terraform']> }) {
  const { who, since, operation, program, version, workspace, id, command } = lock;
  return (
    <>
      <Section title="Locked by">
        <Facts
          facts={[
            ['who', who ?? 'unknown'],
            ['since', <Moment at={since ?? null} />],
            ['operation', operation],
            ['program', [program === 'tofu' ? 'OpenTofu' : 'Terraform', version].join(' ')],
            ['workspace', workspace],
            ['ID', id],
          ]}
        />
      </Section>
      <Section title="Unlock it">
        <p>
          Only if that run has ended: two runs at once can destroy the state. In the directory of
          its configuration:
        </p>
        <p>
          <Command text={command} />
        </p>
      </Section>
    </>
  );
}

function ElectionPart({ view }: { view: ElectionView }) {
  const { leader, since, renewed, leaseDurationSeconds, transitions, value, candidates } = view;
  const pod = candidates.find(({ identity }) => identity === leader)?.pod;
  return (
    <>
      <Section title="Leader">
        <Facts
          facts={[
            ['leader', leader ?? 'nobody'],
            ['node', nodeOf(pod)],
            ['since', <Moment at={momentOf(since)} />],
            ['renewed', <Moment at={momentOf(renewed)} />],
            ['lasts', `${durationText(leaseDurationSeconds)} after each renewal`],
            ['leader transitions', String(transitions)],
            ['resignation requested', view.resignRequested ? 'yes' : null],
            ['publishes', value],
          ]}
        />
      </Section>
      {candidates.length > 0 && (
        <Section title="Candidates">
          <ul class="log queue">
            {candidates.map(({ identity, pod: own, sessionState }) => (
              <li key={identity}>
                <State tone={sessionState === 'live' ? 'good' : 'bad'}>
                  {sessionState === 'live' ? 'alive' : sessionState}
                </State>
                <span>
                  {printable(identity)} <small>{nodeOf(own)}</small>
                </span>
              </li>
            ))}
          </ul>
        </Section>
      )}
    </>
  );
}

function JobPart({ view, ticks }: { view: ScheduleView; ticks: readonly number[] }) {
  const { run, paused, pausedBy, pausedReason, lastRuns, cron, everySeconds, timeZone } = view;
  const plan =
    everySeconds === null
      ? `${cron ?? 'unknown'} ${timeZone ?? ''}`
      : `every ${durationText(everySeconds)}`;
  const pause = [pausedBy ?? 'yes', pausedReason].filter((one) => one !== null).join(': ');
  return (
    <>
      <Section title="Now">
        <Facts
          facts={[
            ['schedule', plan],
            ['runs in', run?.process],
            ['since', run && <Moment at={momentOf(run.began)} />],
            ['paused', paused ? pause : null],
            ['paused since', paused && <Moment at={momentOf(view.pausedSince)} />],
            ['cannot be read', view.unreadable],
          ]}
        />
      </Section>
      <Section title="Last runs">
        {lastRuns.length === 0 ? (
          <p class="calm">None yet.</p>
        ) : (
          <ol class="log spans">
            {lastRuns.map((one) => (
              <Run key={one.began} run={one} />
            ))}
          </ol>
        )}
      </Section>
      <Section title={paused ? 'Next runs, if it is resumed' : 'Next runs'}>
        <ol class="log">
          {ticks.map((tick) => (
            <li key={tick}>
              <Moment at={tick} isComing />
            </li>
          ))}
        </ol>
        <p class="calm">
          Times are in your zone, {new Intl.DateTimeFormat().resolvedOptions().timeZone}.
        </p>
      </Section>
    </>
  );
}

function Run({ run }: { run: LastRunView }) {
  const { began, tookSeconds, process, outcome, message, tryNumber, triggered } = run;
  const isWell = outcome === 'done' || outcome === 'stopped';
  const notes = [triggered && 'triggered by hand', tryNumber > 1 && `try ${String(tryNumber)}`];
  return (
    <li>
      <time>{clockText(momentOf(began) ?? 0, now.value)}</time>
      <span>
        <b>{printable(process)}</b>{' '}
        {tookSeconds !== null && `took ${tookSeconds < 1 ? 'under 1s' : durationText(tookSeconds)}`}
        <small>{[message && printable(message), ...notes].filter(Boolean).join(', ')}</small>
      </span>
      <State tone={isWell ? 'good' : 'bad'}>{outcome}</State>
    </li>
  );
}

function ProcessPart({ view }: { view: SessionView }) {
  const { process, pod, started, renewed, ttlSeconds, holds, waitsFor } = view;
  return (
    <Section title="Process">
      <Facts
        facts={[
          ['process', process ?? 'revoked'],
          ['Pod', pod],
          ['node', nodeOf(pod)],
          ['started', <Moment at={momentOf(started)} />],
          ['renewed', <Moment at={momentOf(renewed)} />],
          ['counts as dead', `after ${durationText(ttlSeconds)} without a renewal`],
          ['holds', holds.join(', ') || 'nothing'],
          ['waits for', waitsFor.join(', ') || 'nothing'],
        ]}
      />
    </Section>
  );
}

function StatePart({ view: { what, says, changed } }: { view: StateView }) {
  return (
    <Section title="State">
      <Facts
        facts={[
          ['kind', what],
          ['now', says],
          ['changed', <Moment at={momentOf(changed)} />],
        ]}
      />
    </Section>
  );
}
