import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';

/**
 * Asks again and again, each time so long after the last answer, while the page can be seen.
 *
 * @param about - what is asked for: another one begins anew. Nothing is asked if it is empty
 * @param delay - before the first question, as somebody may still type
 */
export function useAnswer<Answer>(
  about: string,
  load: () => Promise<Answer>,
  every: number,
  delay = 0,
): Answer | undefined {
  const [answer, setAnswer] = useState<{ about: string; text: string; value: Answer }>();
  useEffect(() => {
    if (about === '') return undefined;
    let timer = 0;
    let isOver = false;
    const plan = (after: number): void => {
      if (!isOver) timer = window.setTimeout(run, after);
    };
    const run = (): void => {
      if (document.hidden) {
        plan(every);
        return;
      }
      load().then(
        (value) => {
          const text = JSON.stringify(value);
          // The same answer changes nothing on the page.
          const take = (last: typeof answer) =>
            last?.about === about && last.text === text ? last : { about, text, value };
          if (!isOver) setAnswer(take);
          plan(every);
        },
        // The header tells that the program does not answer.
        () => plan(every),
      );
    };
    plan(delay);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [about]);
  return answer?.about === about ? answer.value : undefined;
}

/** On its way to a button, the pointer may leave lines for a moment. */
const LEFT_MS = 300;

/** Whether the mouse is over an element, and what the element needs for that. */
export function useOver() {
  const [isOver, setOver] = useState(false);
  const leaving = useRef(0);
  const onPointerEnter = ({ pointerType }: PointerEvent): void => {
    clearTimeout(leaving.current);
    setOver(pointerType === 'mouse');
  };
  const onPointerLeave = (): void => {
    clearTimeout(leaving.current);
    leaving.current = window.setTimeout(() => setOver(false), LEFT_MS);
  };
  return { isOver, over: { onPointerEnter, onPointerLeave } };
}

/** Whether the pointer is over the list, which then must not move. */
export const isPointing = signal(false);

/** While the pointer is over an element, scrolls by as much as what is above it grows. */
export function useSteadyPlace(isOver: boolean, element: () => HTMLElement | null): void {
  const { style } = document.documentElement;
  useEffect(() => () => void (style.minHeight = ''), []);
  useEffect(() => {
    if (!isOver) return undefined;
    isPointing.value = true;
    // The browser does that by itself only sometimes, and both would scroll too far.
    style.overflowAnchor = 'none';
    const place = (): number => (element()?.getBoundingClientRect().top ?? 0) + scrollY;
    let last = place();
    const observer = new ResizeObserver(() => {
      const now = place();
      const before = scrollY;
      // A page that fits into the window could not scroll.
      style.minHeight = `calc(100vh + ${String(Math.ceil(before + now - last))}px)`;
      scrollBy(0, now - last);
      const rest = now - last - (scrollY - before);
      // Browsers scroll by whole pixels. What is more than that could not be scrolled.
      last = Math.abs(rest) < 1 ? now - rest : now;
    });
    observer.observe(document.body);
    return () => {
      observer.disconnect();
      style.overflowAnchor = '';
      isPointing.value = false;
    };
  }, [isOver]);
}
