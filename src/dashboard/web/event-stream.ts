import type { Message } from '../shared/messages.ts';

/** The name of the Web Lock and of the BroadcastChannel. Both are scoped to the origin. */
const NAME = 'news';

/**
 * A message between browser windows. `data` relays a message from the server. `joined` means that a new window needs
 * the full state. `failed` means that the event stream has broken, and `rejected` that the server has refused it.
 */
type Broadcast = { readonly data: string } | 'joined' | 'failed' | 'rejected';

interface Listener {
  received(message: Message): void;
  failed(isRejected: boolean): void;
}

/**
 * Receives the server's messages until the signal aborts. All browser windows share one event stream, because a browser
 * opens only six connections to one host. The window that holds a Web Lock reads the stream, and broadcasts each
 * message to the other windows.
 */
export function subscribe(listener: Listener, signal: AbortSignal): void {
  const channel = new BroadcastChannel(NAME);
  let source: EventSource | undefined;
  let isSynced = false;
  const deliver = (broadcast: Exclude<Broadcast, 'joined'>): void => {
    if (typeof broadcast === 'string') {
      listener.failed(broadcast === 'rejected');
      return;
    }
    const message = JSON.parse(broadcast.data) as Message;
    isSynced ||= message.update?.isFullState === true;
    // Ignore incremental updates until the full state has arrived.
    if (isSynced || !message.update) listener.received(message);
  };
  const publish = (broadcast: Exclude<Broadcast, 'joined'>): void => {
    channel.postMessage(broadcast);
    deliver(broadcast);
  };
  /** Opens a new event stream, which makes the server send the full state again. */
  const connect = (): void => {
    source?.close();
    source = new EventSource('/news');
    source.onmessage = ({ data }: MessageEvent<string>) => publish({ data });
    // The browser retries after a network error, but not after an error response.
    source.onerror = () =>
      publish(source?.readyState === EventSource.CLOSED ? 'rejected' : 'failed');
  };
  const lead = async (): Promise<void> => {
    if (signal.aborted) return;
    connect();
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
  };
  channel.onmessage = ({ data }: MessageEvent<Broadcast>) => {
    if (data !== 'joined') deliver(data);
    else if (source) connect();
  };
  signal.addEventListener('abort', () => {
    source?.close();
    channel.close();
  });
  channel.postMessage('joined' satisfies Broadcast);
  // `locks.request()` rejects if the signal aborts before this window gets the Web Lock. That is not an error.
  navigator.locks.request(NAME, { signal }, lead).catch(() => undefined);
}
