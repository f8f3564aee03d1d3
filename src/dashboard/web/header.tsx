import { computed } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { printable } from '../../cli-runtime/output/text.ts';
import { focusFirstRow, openFirstRow, showSearchResults } from './list.tsx';
import { NOT_RESPONDING, RESTARTED } from './requests.ts';
import {
  clock,
  connection,
  apiStatus,
  isRejected,
  query,
  route,
  rows,
  problems,
  config,
  selectedNamespace,
  target,
} from './store.ts';
import { clockText } from './times.ts';

const AFTER_LOGIN =
  'After you log in, the page recovers within 5 minutes, or at once if you restart the dashboard.';

export function Header() {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof HTMLInputElement;
      if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      field.current?.focus();
      field.current?.select();
    };
    addEventListener('keydown', press);
    return () => removeEventListener('keydown', press);
  }, []);
  const { cluster = '', server = '', namespace = null } = config.value ?? {};
  const { context, user } = target.value;
  return (
    <header>
      <a class="brand" href="#/">
        <img src="/icon.svg" alt="" width="20" height="20" />
        leasehold
      </a>
      {config.value && (
        <span class="scope" title={`${cluster}: ${server}`}>
          <b>{context}</b> as {user} ·{' '}
          {namespace === null ? <NamespaceFilter /> : `namespace ${namespace}`}
        </span>
      )}
      <input
        ref={field}
        type="search"
        value={query.value}
        aria-label="Search"
        placeholder="Search for a lock or Pod, or paste a log line"
        spellcheck={false}
        onInput={({ currentTarget }) => {
          query.value = currentTarget.value;
          showSearchResults();
        }}
        onKeyDown={(event) => {
          if (event.isComposing) return;
          if (event.key === 'Enter') void openFirstRow();
          else if (event.key === 'ArrowDown') focusFirstRow();
          else if (event.key === 'Escape') {
            query.value = '';
            event.currentTarget.blur();
          } else return;
          event.preventDefault();
        }}
      />
      <Connection />
    </header>
  );
}

/** The namespaces that have a row or a problem. The selected namespace stays listed when its last row is gone. */
const namespaces = computed(() => {
  const all = [...rows.value.values(), ...problems.value].map(({ namespace }) => namespace);
  return [...new Set([...all, selectedNamespace.value])].filter(Boolean).sort();
});

function NamespaceFilter() {
  return (
    <select
      aria-label="Namespace"
      value={selectedNamespace.value}
      onChange={({ currentTarget }) => {
        selectedNamespace.value = currentTarget.value;
        if (route.value) location.hash = '#/';
      }}
    >
      <option value="">all namespaces</option>
      {namespaces.value.map((name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

function Connection() {
  const { state, since, why } = connection.value;
  const time = state === 'live' || state === 'waiting' ? '' : clockText(since, clock.value);
  const reason = printable(`${why.charAt(0).toUpperCase()}${why.slice(1)}.`);
  const [tone, word, more] = {
    waiting: ['quiet', 'Connecting', ''],
    live: ['good', 'Live', ''],
    blind: apiStatus.value.needsLogin
      ? ['warn', 'Log in again', `${reason} ${AFTER_LOGIN}`]
      : ['warn', `Unknown since ${time}`, reason],
    lost: ['warn', `Unknown since ${time}`, isRejected.value ? RESTARTED : NOT_RESPONDING],
  }[state] as [string, string, string];
  return (
    <>
      <span class={`state ${tone} connection`} role="status">
        {word}
      </span>
      {more !== '' && (
        <p class="outage">
          <b>This page is out of date: it shows the state at {time}.</b> {more}
        </p>
      )}
    </>
  );
}
