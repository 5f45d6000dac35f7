import type { RefObject } from 'preact';
import { useLayoutEffect } from 'preact/hooks';

/** If the calling component unmounts with the focus, restores the previous focus. */
export function useReturnFocus(): void {
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    // Wait for the end of the render: until then the opener may be hidden or inert.
    return () =>
      queueMicrotask(() => {
        const fallbacks = ['.panel', '.rows'].map((one) =>
          document.querySelector<HTMLElement>(one),
        );
        for (const target of [opener, ...fallbacks]) {
          if (document.activeElement === document.body) target?.focus({ preventScroll: true });
        }
      });
  }, []);
}

/** If the focused control of a panel or dialog is removed or disabled, focuses the container. */
export function useKeptFocus(container: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    const element = container.current!;
    let control: Element | undefined;
    element.addEventListener('focusin', ({ target }) => {
      if ((target as Element).closest('dialog, .panel') === element) control = target as Element;
    });
    const observer = new MutationObserver(() => {
      if (control === undefined || (control.isConnected && !control.matches(':disabled'))) return;
      const isLost = [document.body, control].includes(document.activeElement!);
      control = undefined;
      if (isLost) element.focus({ preventScroll: true });
    });
    observer.observe(element, { subtree: true, childList: true, attributeFilter: ['disabled'] });
    return () => observer.disconnect();
  }, [container]);
}
