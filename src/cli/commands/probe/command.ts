import type { Command } from 'commander';
import { invalid, textOf } from '../../../util/errors.ts';
import { Failure } from '../../../cli-runtime/exit-code-of.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { POD_UID_HEADER, requestLocally } from '../../../cli-runtime/http.ts';
import { sidecarPort } from '../../../cli-runtime/port-of.ts';

const TIMEOUT_MS = 10_000;

const MANUAL = `
Use it as the startup probe of 'leasehold sidecar' or 'leasehold elect --http'.
Pods with hostNetwork share localhost, so the listener at the port may belong to
another Pod. To detect that, set these variables with the downward API:

  LEASEHOLD_POD_UID  metadata.uid. Clients prefix each URL path with /pods/UID.
                     A sidecar rejects another Pod's UID with HTTP 421.
  LEASEHOLD_POD_IP   status.podIP.
  LEASEHOLD_HOST_IP  status.hostIP. If both IPs are equal, as with hostNetwork,
                     requests without /pods/UID get 421, too.

Examples
  leasehold probe
  leasehold probe --port 4040

Exit code: 0, or
  1      nothing listens at the port, or the listener is not this Pod's sidecar
  64     wrong usage, or LEASEHOLD_POD_UID is not set`;

export function addProbeCommand(program: Command): void {
  program
    .command('probe')
    .summary("check that this Pod's sidecar is responding (startup probe)")
    .description('Checks that the sidecar at localhost responds, and belongs to this Pod.')
    .usage('[options]')
    .option('--port <number>', 'port at localhost (default: LEASEHOLD_SIDECAR_PORT, or 7117)')
    .addHelpText('after', MANUAL)
    .action((flags: { readonly port?: string }) => probe(sidecarPort(flags.port, process.env)));
}

async function probe(port: number): Promise<void> {
  const uid = process.env.LEASEHOLD_POD_UID;
  if (!uid) throw invalid("LEASEHOLD_POD_UID is not set: set it to the Pod's metadata.uid");
  const path = `/pods/${encodeURIComponent(uid)}/healthz`;
  const { statusCode, headers } = await requestLocally(
    { host: '127.0.0.1', port, path },
    TIMEOUT_MS,
  ).catch((error: unknown) => {
    throw new Failure(EXIT.unhealthy, `no sidecar responds at port ${port}: ${textOf(error)}`);
  });
  const owner = headers[POD_UID_HEADER];
  if (statusCode === 200 && owner === uid) return;
  const listener =
    owner === undefined || owner === uid
      ? `a listener that responds with ${String(statusCode)}`
      : `the sidecar of Pod ${String(owner)}`;
  throw new Failure(
    EXIT.unhealthy,
    `port ${port} belongs to ${listener}, not to the sidecar of this Pod (${uid}): with hostNetwork, give each Pod of a node its own port`,
  );
}
