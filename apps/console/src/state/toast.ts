import { Cell } from './store.ts';

const SHOWN_MS = { check: 6000, warning: 20_000 } as const;

interface Toast {
  readonly text: string;
  readonly icon: keyof typeof SHOWN_MS;
}

/** The outcome of the user's last action. */
export const toast = new Cell<Toast | undefined>(undefined);
let timer: number | undefined;

export function showToast(text: string, icon: Toast['icon'] = 'check'): void {
  clearTimeout(timer);
  toast.set({ text, icon });
  timer = setTimeout(() => toast.set(undefined), SHOWN_MS[icon]);
}
