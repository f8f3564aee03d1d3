import { batch, computed, signal } from '@preact/signals';
import {
  FIRST_QUEUE_PAGE,
  keyOf,
  type ApiStatus,
  type Message,
  type LeaseUpdate,
  type Panel,
  type DashboardConfig,
  type SubjectDetails,
  type Problem,
} from '../shared/messages.ts';
import { setInvocation } from '../../cli-runtime/output/command-line.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { subscribe } from './event-stream.ts';
import { applyUpdate, type Rows } from './shown-rows.ts';
import { routeOf } from './route.ts';

/** The connection counts as lost after this long without a message. The server sends a message every second. */
const STREAM_TIMEOUT_MS = 6_000;

export const rows = signal<Rows>(new Map());
export const problems = signal<readonly Problem[]>([]);
/** The custom section on the start page, such as that of the demo. Undefined unless the server supplies one. */
export const panel = signal<Panel | undefined>(undefined);
export const config = signal<DashboardConfig | undefined>(undefined);
export const route = signal(routeOf(location.hash));
export const query = signal('');
/** The namespace to which the start page is limited. Empty for all namespaces. */
export const selectedNamespace = signal('');
/** Which waiters the open page of a lock shows. */
export const queueQuery = signal(FIRST_QUEUE_PAGE);
/** Additional data for the open detail page, such as Events. Undefined until it has loaded. */
export const subjectDetails = signal<SubjectDetails | undefined>(undefined);
/**
 * A counter that makes the open detail page reload its data. It is incremented whenever the displayed object changes.
 */
export const revision = signal(0);
/** The API server's time in milliseconds since the epoch, updated every second. */
export const clock = signal(Date.now());
/** The name of the object on the open detail page, for the window title. */
export const shownName = signal<string | undefined>(undefined);

export const apiStatus = signal<ApiStatus>({ isConnected: true, since: null, why: '' });
/** Whether the first list of Leases has arrived. */
export const isLoaded = signal(false);
/** The most severe unresolved problem, by the key of each affected row. */
export const problemByKey = computed(() => {
  const open = problems.value.filter(({ tone }) => tone !== 'good').reverse();
  return new Map(open.flatMap((one) => (one.locks ?? [one]).map((about) => [keyOf(about), one])));
});

export function isInSelectedNamespace({ namespace }: { readonly namespace: string }): boolean {
  return selectedNamespace.value === '' || namespace === selectedNamespace.value;
}

const lastMessageAt = signal<number | undefined>(undefined);
const isOpen = signal(false);
/** Whether the server has refused this browser's cookie. */
export const isRejected = signal(false);
/** The API server's clock minus the browser's clock, in milliseconds. */
let offset = 0;

/**
 * The connection state. `waiting`: no message has arrived yet. `live`: the page is up to date. `lost`: the dashboard's
 * server is unreachable. `blind`: the dashboard's server cannot reach the API server.
 */
export const connection = computed(
  (): { state: 'waiting' | 'live' | 'blind' | 'lost'; since: number; why: string } => {
    const { isConnected, since, why } = apiStatus.value;
    const receivedAt = lastMessageAt.value;
    if (receivedAt === undefined)
      return { state: isOpen.value ? 'waiting' : 'lost', since: clock.value, why: '' };
    if (!isOpen.value || clock.value - receivedAt > STREAM_TIMEOUT_MS)
      return { state: 'lost', since: receivedAt, why: '' };
    return isConnected
      ? { state: 'live', since: receivedAt, why }
      : { state: 'blind', since: since ?? receivedAt, why };
  },
);

export const isLive = computed(() => connection.value.state === 'live');

/**
 * The current time for computing ages. The time is frozen while the page is out of date. Otherwise the age of each last
 * renewal would keep growing, and live processes would look dead.
 */
export const now = computed(() => (isLive.value ? clock.value : connection.value.since));

/**
 * The kubeconfig context and the user name that the dashboard uses. Both are empty until the configuration has arrived.
 */
export const target = computed((): { readonly context: string; readonly user: string } => {
  if (!config.value) return { context: '', user: '' };
  const { invocation, server, user } = config.value;
  const { context = server, cluster } = invocation.connection;
  return {
    context: printable(cluster === undefined ? context : `${context}, cluster ${cluster}`),
    user: printable(user ?? 'unknown user'),
  };
});

function onMessage(message: Message): void {
  isOpen.value = true;
  isRejected.value = false;
  if (message.setting) {
    setInvocation(message.setting.invocation);
    config.value = message.setting;
  }
  if (message.panel) panel.value = message.panel;
  if (message.problems) problems.value = message.problems;
  if (message.update) onUpdate(message.update);
}

function onFailure(wasRejected: boolean): void {
  isOpen.value = false;
  isRejected.value = wasRejected;
}

function onUpdate(leaseUpdate: LeaseUpdate): void {
  offset = leaseUpdate.at - Date.now();
  batch(() => {
    clock.value = leaseUpdate.at;
    lastMessageAt.value = leaseUpdate.at;
    apiStatus.value = leaseUpdate.apiStatus;
  });
  rows.value = applyUpdate(rows.value, leaseUpdate);
  isLoaded.value = true;
  const shown = route.value;
  if (!shown) return;
  const isTouched =
    leaseUpdate.isFullState ||
    leaseUpdate.touched.includes(`${shown.namespace}/${shown.lease}`) ||
    leaseUpdate.rows.some((row) => keyOf(row) === keyOf(shown)) ||
    (shown.kind === 'shards' && leaseUpdate.touched.length > 0);
  if (isTouched) revision.value += 1;
}

/**
 * Subscribes to the server's event stream while the page is visible. One subscribed window relays the stream to all
 * other windows. A hidden window must not be that relay, because the browser may freeze hidden windows.
 */
export function listen(): void {
  let subscription: AbortController | undefined;
  const update = (): void => {
    if (document.hidden) {
      subscription?.abort();
      subscription = undefined;
      lastMessageAt.value = undefined;
      return;
    }
    if (subscription) return;
    subscription = new AbortController();
    isOpen.value = true;
    subscribe({ received: onMessage, failed: onFailure }, subscription.signal);
  };
  document.addEventListener('visibilitychange', update);
  addEventListener('hashchange', () => {
    queueQuery.value = FIRST_QUEUE_PAGE;
    route.value = routeOf(location.hash);
  });
  setInterval(() => (clock.value = Date.now() + offset), 1_000);
  update();
}
