import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';

/**
 * Polls `load` while the page is visible, waiting `intervalMs` after each response.
 *
 * @param about - a key for the query. A new key restarts the polling, and an empty key stops the polling.
 * @param delay - milliseconds before the first request, to debounce typing
 */
export function usePolling<Result>(
  about: string,
  load: () => Promise<Result>,
  intervalMs: number,
  delay = 0,
): Result | undefined {
  const [result, setResult] = useState<{ about: string; text: string; value: Result }>();
  useEffect(() => {
    if (about === '') return undefined;
    let timer = 0;
    let isOver = false;
    const schedule = (after: number): void => {
      if (!isOver) timer = window.setTimeout(run, after);
    };
    const run = (): void => {
      if (document.hidden) {
        schedule(intervalMs);
        return;
      }
      load().then(
        (value) => {
          const text = JSON.stringify(value);
          // Keep the old state if the response is unchanged, to avoid a render.
          const take = (last: typeof result) =>
            last?.about === about && last.text === text ? last : { about, text, value };
          if (!isOver) setResult(take);
          schedule(intervalMs);
        },
        // Retry without showing an error, because the page header already reports that the server is unreachable.
        () => schedule(intervalMs),
      );
    };
    schedule(delay);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [about]);
  return result?.about === about ? result.value : undefined;
}

/**
 * An element still counts as hovered for this long after `pointerleave`. The pointer may briefly leave the element on
 * the way to a button.
 */
const HOVER_GRACE_MS = 300;

/** Returns whether the mouse is over an element, and the event handlers to attach to that element. */
export function useHover() {
  const [isOver, setOver] = useState(false);
  const leaving = useRef(0);
  const onPointerEnter = ({ pointerType }: PointerEvent): void => {
    clearTimeout(leaving.current);
    setOver(pointerType === 'mouse');
  };
  const onPointerLeave = (): void => {
    clearTimeout(leaving.current);
    leaving.current = window.setTimeout(() => setOver(false), HOVER_GRACE_MS);
  };
  return { isOver, over: { onPointerEnter, onPointerLeave } };
}

/** Whether the pointer is over the main list. If so, the list must not move, or the user could click the wrong row. */
export const isListHovered = signal(false);

/**
 * Keeps a hovered element at the same position on the screen. If the content above the element grows, the page scrolls
 * by the same amount.
 */
export function useScrollAnchor(isOver: boolean, element: () => HTMLElement | null): void {
  const { style } = document.documentElement;
  useEffect(() => () => void (style.minHeight = ''), []);
  useEffect(() => {
    if (!isOver) return undefined;
    isListHovered.value = true;
    // Disable the browser's built-in scroll anchoring, which is unreliable. Combined with this hook, it would also
    // scroll the page too far.
    style.overflowAnchor = 'none';
    const position = (): number => (element()?.getBoundingClientRect().top ?? 0) + scrollY;
    let last = position();
    const observer = new ResizeObserver(() => {
      const now = position();
      const before = scrollY;
      // Make the page tall enough to scroll, even if its content fits in the window.
      style.minHeight = `calc(100vh + ${Math.ceil(before + now - last)}px)`;
      scrollBy(0, now - last);
      const remainder = now - last - (scrollY - before);
      // Browsers scroll by whole pixels, so add the fractional remainder to the next scroll. Discard a remainder of one
      // pixel or more, because it means that the page could not scroll.
      last = Math.abs(remainder) < 1 ? now - remainder : now;
    });
    observer.observe(document.body);
    return () => {
      observer.disconnect();
      style.overflowAnchor = '';
      isListHovered.value = false;
    };
  }, [isOver]);
}
