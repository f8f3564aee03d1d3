import type { ConnectOptions } from '../client/options.ts';
import { printMessage } from '../cli-runtime/stderr.ts';
import { systemClock } from '../kube/system-clock.ts';
import { rejectOnAbort } from '../util/abort.ts';
import { pause, type Clock } from '../util/clock.ts';
import { isLeaseholdError, LeaseholdError, type LeaseholdErrorCode } from '../util/errors.ts';

/** How long the start of a Pod waits for the first response of the API server. */
const RESPONSE_TIMEOUT_MS = 2_000;
const TIMEOUT_STEP_MS = 20;
const TEMPORARY_ERRORS: readonly LeaseholdErrorCode[] = [
  'API_UNREACHABLE',
  'API_ERROR',
  'UNAUTHORIZED',
];

/**
 * Creates the client of a sidecar. In a Pod, this must not need the API server: the other containers start only after the
 * sidecar, and one of them may be the mesh proxy through which the API server is reached.
 *
 * The permissions are still checked once, so that a missing role stops a rollout. Once the API server has responded, the
 * sidecar waits for the verdict. If there is no response, a missing role shows in the log, and as a 403 on requests.
 * Outside a Pod, every error is thrown.
 */
export async function connectSidecar<Client extends { close(): Promise<void> }>(
  connect: (options: ConnectOptions, onFirstResponse?: () => void) => Promise<Client>,
  { env = process.env, clock = systemClock(), log = printMessage } = {},
): Promise<Client> {
  if (env.KUBERNETES_SERVICE_HOST === undefined) return connect({});
  // This client comes first, so that loading the library does not count towards the timeout.
  const unchecked = await connect({ checkPermissions: false });
  const cancelTimeout = new AbortController();
  const checking = connect({ connectTimeout: 0 }, () => cancelTimeout.abort());
  try {
    await rejectOnAbort(checking, responseTimeout(clock, cancelTimeout.signal));
  } catch (error) {
    if (isLeaseholdError(error) && TEMPORARY_ERRORS.includes(error.code)) {
      log(`warning: starting without a permission check: ${error.message}`);
      // The programs may already run, so a late denial does not end the sidecar.
      checking
        .then((late) => late.close())
        .catch((late: unknown) => {
          if (isLeaseholdError(late, 'FORBIDDEN')) log(`warning: ${late.message}`);
        });
      return unchecked;
    }
  } finally {
    cancelTimeout.abort();
  }
  // Prefer the checked client: it knows its permissions, and so retries the false denials of a restarting API server.
  await unchecked.close();
  return checking;
}

/** Counts short steps, so that the time in which a CPU limit or a busy node stalls this process is not taken for an outage. */
function responseTimeout(clock: Clock, cancelled: AbortSignal): AbortSignal {
  const timeout = new AbortController();
  const count = async (): Promise<void> => {
    for (let waited = 0; waited < RESPONSE_TIMEOUT_MS; waited += TIMEOUT_STEP_MS) {
      await pause(clock, TIMEOUT_STEP_MS, cancelled);
      if (cancelled.aborted) return;
    }
    timeout.abort(new LeaseholdError('API_UNREACHABLE', 'the API server does not respond'));
  };
  void count();
  return timeout.signal;
}
