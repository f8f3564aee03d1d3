import { batch, computed, signal } from '@preact/signals';
import {
  keyOf,
  type Link,
  type Message,
  type News,
  type Panel,
  type Setting,
  type Surroundings,
  type Trouble,
} from '../shared/messages.ts';
import { setInvocation } from '../../cli-runtime/output/command-line.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { subscribe } from './news-stream.ts';
import { changed, type Rows } from './shown-rows.ts';
import { routeOf } from './route.ts';

/** The connection counts as lost after this long without a message. The server sends one every second. */
const SILENCE_MS = 6_000;

export const rows = signal<Rows>(new Map());
export const troubles = signal<readonly Trouble[]>([]);
/** Undefined unless the server supplies a panel. */
export const panel = signal<Panel | undefined>(undefined);
export const setting = signal<Setting | undefined>(undefined);
export const route = signal(routeOf(location.hash));
export const query = signal('');
/** The details of the displayed subject, once they have loaded. */
export const around = signal<Surroundings | undefined>(undefined);
/** Incremented whenever the displayed subject changes on the server. */
export const revision = signal(0);
/** The API server's time in milliseconds since the epoch, updated every second. */
export const clock = signal(Date.now());
/** The name of the displayed subject, for the window title. */
export const shownName = signal<string | undefined>(undefined);

export const link = signal<Link>({ works: true, since: null, why: '' });
/** Whether the first list of Leases has arrived. */
export const isRead = signal(false);
/** The unresolved problems, by the key of each affected subject. */
export const troubleOf = computed(() => {
  const open = troubles.value.filter(({ tone }) => tone !== 'good');
  return new Map(open.flatMap((one) => (one.locks ?? [one]).map((about) => [keyOf(about), one])));
});

const heardAt = signal<number | undefined>(undefined);
const isOpen = signal(false);
/** The clock of the API server minus ours. */
let offset = 0;

/** `waiting`: no message yet. `lost`: the dashboard's server is unreachable. `blind`: the API server is unreachable. */
export const connection = computed(
  (): { state: 'waiting' | 'live' | 'blind' | 'lost'; since: number; why: string } => {
    const { works, since, why } = link.value;
    const heard = heardAt.value;
    if (heard === undefined)
      return { state: isOpen.value ? 'waiting' : 'lost', since: clock.value, why: '' };
    if (!isOpen.value || clock.value - heard > SILENCE_MS)
      return { state: 'lost', since: heard, why: '' };
    return works
      ? { state: 'live', since: heard, why }
      : { state: 'blind', since: since ?? heard, why };
  },
);

export const isLive = computed(() => connection.value.state === 'live');

/**
 * The time that ages refer to. It stops while the page is out of date, or live processes would seem to stop renewing.
 */
export const now = computed(() => (isLive.value ? clock.value : connection.value.since));

/** The context and user that the page acts as. Empty until the configuration has arrived. */
export const target = computed((): { readonly context: string; readonly user: string } => {
  if (!setting.value) return { context: '', user: '' };
  const { invocation, server, user } = setting.value;
  const { context = server, cluster } = invocation.connection;
  return {
    context: printable(cluster === undefined ? context : `${context}, cluster ${cluster}`),
    user: printable(user ?? 'unknown user'),
  };
});

function take(message: Message): void {
  isOpen.value = true;
  if (message.setting) {
    setInvocation(message.setting.invocation);
    setting.value = message.setting;
  }
  if (message.panel) panel.value = message.panel;
  if (message.troubles) troubles.value = message.troubles;
  if (message.news) hear(message.news);
}

function hear(news: News): void {
  offset = news.at - Date.now();
  batch(() => {
    clock.value = news.at;
    heardAt.value = news.at;
    link.value = news.link;
  });
  rows.value = changed(rows.value, news);
  isRead.value = true;
  const shown = route.value;
  if (!shown) return;
  const isTouched =
    news.isAll ||
    news.touched.includes(`${shown.namespace}/${shown.lease}`) ||
    news.rows.some((row) => keyOf(row) === keyOf(shown)) ||
    (shown.kind === 'shards' && news.touched.length > 0);
  if (isTouched) revision.value += 1;
}

/**
 * Subscribes only while the page is visible: a browser may freeze a hidden page, which then could not relay the shared
 * stream.
 */
export function listen(): void {
  let subscription: AbortController | undefined;
  const update = (): void => {
    if (document.hidden) {
      subscription?.abort();
      subscription = undefined;
      heardAt.value = undefined;
      return;
    }
    if (subscription) return;
    subscription = new AbortController();
    isOpen.value = true;
    subscribe({ received: take, failed: () => (isOpen.value = false) }, subscription.signal);
  };
  document.addEventListener('visibilitychange', update);
  addEventListener('hashchange', () => {
    route.value = routeOf(location.hash);
    scrollTo(0, 0);
  });
  setInterval(() => (clock.value = Date.now() + offset), 1_000);
  update();
}
