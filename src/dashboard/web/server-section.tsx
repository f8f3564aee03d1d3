import { stateInView } from '../../diagnosis/holder/state.ts';
import { processName } from '../../diagnosis/holder/name.ts';
import type { ServerLockList, ServicePods } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import type { LockServerView } from '../../inspect/views.ts';
import { usePolling } from './hooks.ts';
import { Age, Facts, Timestamp, nodeOf, Liveness, Section, State, Table } from './components.tsx';
import { requestForSubject } from './requests.ts';
import { hashOf } from './route.ts';
import { numberText } from './times.ts';

const POLL_INTERVAL_MS = 5_000;

export function ServerSection({
  view,
  pods,
}: {
  view: LockServerView;
  pods: ServicePods | undefined;
}) {
  const { servers, parts, partsWithoutServer } = view;
  const { expected = null, ended = null, stuck = null } = pods ?? {};
  const liveCount = servers.filter(({ sessionState }) => sessionState === 'live').length;
  const served = parts - partsWithoutServer.length;
  return (
    <>
      <Section title="Servers">
        <Facts
          facts={[
            ['running', expected === null ? null : `${liveCount} of ${expected}`],
            ['does not start', stuck && `${stuck.pod}: ${stuck.why}`],
            [
              'last termination',
              ended && (
                <>
                  {printable(`${ended.pod}: ${ended.why}`)}, <Timestamp at={ended.at} />
                </>
              ),
            ],
            ['partitions served', `${served} of ${parts}`],
          ]}
        />
        <Table
          titles={['Pod', 'State', 'Partitions', 'Node', 'Address']}
          lines={servers.map((server) => ({
            key: server.session,
            cells: [
              printable(processName(server)),
              <Liveness state={stateInView(server)} />,
              server.parts,
              nodeOf(server.pod),
              server.address,
            ],
          }))}
        />
      </Section>
      {liveCount > 0 && <Locks view={view} />}
    </>
  );
}

/** Lists the locks of a lock server, up to a limit. Polls the server while the list is shown. */
function Locks({ view: { namespace, lease, name, parts } }: { view: LockServerView }) {
  const server = { kind: 'server', namespace, lease } as const;
  const lockList = usePolling(
    hashOf(server),
    () => requestForSubject<ServerLockList>('inside', server),
    POLL_INTERVAL_MS,
  );
  if (!lockList) return <p class="calm">Querying the servers for their locks …</p>;
  const { rows, total, recovering, problem } = lockList;
  return (
    <Section title={`Locks: ${numberText(total)}`}>
      {problem !== undefined && (
        <p class="calm">The servers cannot be queried: {printable(problem)}.</p>
      )}
      {recovering && (
        <p class="trouble">
          {recovering.parts} of {parts} partitions are recovering from a server crash. If the last
          holder of a lock has not reconnected, that lock is unavailable
          {recovering.until !== null && (
            <>
              {' '}
              until <Timestamp at={recovering.until} mayBeFuture /> at the latest
            </>
          )}
          .
        </p>
      )}
      <Table
        lines={rows.map((row) => ({
          key: row.lease,
          cells: [
            <State tone={row.tone}>{row.state}</State>,
            <a href={hashOf(row)}>{printable(row.name)}</a>,
            printable(row.who),
            <Age since={row.since} />,
            row.waiting > 0 && `${row.waiting} waiting`,
          ],
        }))}
      />
      {rows.length < total && (
        <p class="calm">
          These are the first {rows.length} locks. To find any other lock, search for its full name,
          such as {printable(rows[0]?.name ?? name)}.
        </p>
      )}
    </Section>
  );
}
