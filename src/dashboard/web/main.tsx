import { effect } from '@preact/signals';
import { render } from 'preact';
import { keyOf } from '../shared/messages.ts';
import { Attention } from './attention.tsx';
import { Dialog } from './dialog.tsx';
import { Header } from './header.tsx';
import { List } from './list.tsx';
import { PanelSection } from './panel-section.tsx';
import { trackPositions } from './position.ts';
import { isLive, isLoaded, listen, route, shownName, target } from './store.ts';
import { SubjectPage } from './subject-page.tsx';

function App() {
  const shown = route.value;
  const isOld = isLoaded.value && !isLive.value;
  return (
    <>
      <Header />
      <main class={isOld ? 'old' : ''}>
        {shown ? (
          <SubjectPage key={keyOf(shown)} shown={shown} />
        ) : (
          <>
            <PanelSection />
            {isLoaded.value ? (
              <>
                <Attention />
                <List />
              </>
            ) : (
              <p class="calm">Loading Leases …</p>
            )}
          </>
        )}
      </main>
      <Dialog />
    </>
  );
}

// Remove the `?enter` query that the login redirect adds, so that it does not end up in shared links.
if (location.search !== '') history.replaceState(null, '', `/${location.hash}`);
effect(() => {
  const { context, user } = target.value;
  const parts = [shownName.value, context && `${context} as ${user}`, 'leasehold'];
  document.title = parts.filter(Boolean).join(' · ');
});
trackPositions();
// Connect before rendering, so that the first response loads in parallel.
listen();
render(<App />, document.body);
