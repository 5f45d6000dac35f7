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
