import { Cell } from './store.ts';

export type Theme = 'light' | 'dark';

const STORAGE_KEY = 'lockstep-theme';
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const systemTheme = (): Theme => (prefersDark.matches ? 'dark' : 'light');

/** Returns undefined where the browser forbids storage. */
function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined;
  }
}

export const theme = new Cell<Theme>('light');

function show(next: Theme): void {
  document.documentElement.dataset.theme = next;
  theme.set(next);
}

/** Follows the system's theme, unless the user has chosen the other one. */
export function startTheme(): void {
  const update = (): void => {
    const chosen = storage()?.getItem(STORAGE_KEY);
    show(chosen === 'light' || chosen === 'dark' ? chosen : systemTheme());
  };
  prefersDark.addEventListener('change', update);
  update();
}

export function toggleTheme(): void {
  show(theme.value === 'dark' ? 'light' : 'dark');
  if (theme.value === systemTheme()) storage()?.removeItem(STORAGE_KEY);
  else storage()?.setItem(STORAGE_KEY, theme.value);
}
