import { useEffect, useLayoutEffect } from 'preact/hooks';

/** Where the user has left a page. */
interface Position {
  readonly top: number;
  /** A selector for the link by which the user left. */
  readonly link: string;
}

/** By the URL fragment of the page. */
const positions = new Map<string, Position>();
let pending: Position | undefined;

/**
 * Remembers the position on each page that the user leaves. The browser cannot restore it, because a page is rendered
 * only after the navigation.
 */
export function trackPositions(): void {
  history.scrollRestoration = 'manual';
  // Only a history entry that was visited before has a state.
  const markVisited = (): void => history.replaceState('visited', '');
  markVisited();
  addEventListener('hashchange', ({ oldURL, newURL }) => {
    const [from, to] = [fragmentOf(oldURL), fragmentOf(newURL)];
    const focused = document.activeElement;
    // The start page may link to a lock both as a problem and as a row.
    const section =
      from === '#/' && !focused?.closest('[aria-labelledby="attention"]') ? '.rows' : 'main';
    positions.set(from, { top: scrollY, link: `${section} a[href="${CSS.escape(to)}"]` });
    // The link "All" returns too, but a new search begins at the top.
    const isReturn = history.state !== null || (to === '#/' && !focused?.closest('header'));
    pending = isReturn ? positions.get(to) : undefined;
    markVisited();
    scrollTo(0, 0);
  });
}

function fragmentOf(url: string): string {
  return new URL(url).hash || '#/';
}

/** Restores the scroll position and the focus when the user returns to the page that calls this hook. */
export function useRestoredPosition(isRendered: boolean): void {
  useLayoutEffect(() => {
    if (isRendered && pending) scrollTo(0, pending.top);
  }, [isRendered]);
  // Try after each render, because the list renders a row only once it is near the window.
  useEffect(() => {
    const link = isRendered && pending && document.querySelector<HTMLElement>(pending.link);
    if (!link) return;
    pending = undefined;
    if (document.activeElement?.matches('body, h1')) link.focus({ preventScroll: true });
  });
}
