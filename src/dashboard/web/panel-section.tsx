import type { Card, Group, PanelEvent } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { Age, State } from './components.tsx';
import { request } from './requests.ts';
import { connection, panel } from './store.ts';

export function PanelSection() {
  if (!panel.value) return null;
  const { title, text, hint, groups, events } = panel.value;
  return (
    <section class="panel" aria-labelledby="panel">
      <div class="intro">
        <h1 id="panel">{title}</h1>
        <p>{text}</p>
        <p class="hint" role="status">
          {hint}
        </p>
      </div>
      {groups.map((group) => (
        <Cards key={group.title} group={group} />
      ))}
      <RecentEvents events={events} />
    </section>
  );
}

function Cards({ group: { title, text, cards } }: { group: Group }) {
  return (
    <div class="group">
      <h2>{title}</h2>
      {text !== '' && <small>{text}</small>}
      <ul class="cards">
        {cards.map((card, position) => (
          // Keyed by position, so that a replacement card reuses the same element.
          <OneCard key={position} card={card} />
        ))}
      </ul>
    </div>
  );
}

function OneCard({ card: { name, tone, state, figure, text, buttons } }: { card: Card }) {
  const isLive = connection.value.state === 'live';
  return (
    <li class={`card ${tone}`}>
      <b>{printable(name)}</b>
      {state !== '' && <State tone={tone}>{state}</State>}
      {figure !== '' && <span class="figure">{figure}</span>}
      <small>{text}</small>
      {buttons.length > 0 && (
        <span class="buttons">
          {buttons.map(({ label, act, isDisabled }, position) => (
            <button
              key={position}
              type="button"
              aria-label={`${label} ${name}`}
              disabled={isDisabled || !isLive}
              // Ignore errors, because the page header already reports that the server is unreachable.
              onClick={() => void request(['panel'], act).catch(() => undefined)}
            >
              {label}
            </button>
          ))}
        </span>
      )}
    </li>
  );
}

function RecentEvents({ events }: { events: readonly PanelEvent[] }) {
  return (
    <div class="group latest">
      <h2>Just now</h2>
      {events.length === 0 && <p class="calm">Nothing yet.</p>}
      <ol>
        {events.map(({ at, tone, text }) => (
          <li key={`${at} ${text}`}>
            <Age since={at} />
            <span class={`state ${tone}`}>
              <span>{printable(text)}</span>
            </span>
          </li>
        ))}
      </ol>
    </div>
  );
}
