import { Cell } from './store.ts';

const SHOWN_MS = 6000;

/** The confirmation of the user's last action. */
export const toast = new Cell<string | undefined>(undefined);
let timer: number | undefined;

export function showToast(text: string): void {
  clearTimeout(timer);
  toast.set(text);
  timer = setTimeout(() => toast.set(undefined), SHOWN_MS);
}
