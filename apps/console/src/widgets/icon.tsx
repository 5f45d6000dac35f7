import type { VNode } from 'preact';

/** Outlines on a grid of 20 by 20. */
const PATHS = {
  lock: 'M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3M10 12v2',
  unlock: 'M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 5.8-1M10 12v2',
  cluster: 'M8 3h4v4H8zM2.5 13h4v4h-4zM13.5 13h4v4h-4zM10 7v3M4.5 13v-3h11v3',
  keys: 'M4 3v12h4M4 7h4M11 7h6M11 15h6M8 3h6M11 11h4',
  clock: 'M10 3a7 7 0 1 0 0 14 7 7 0 0 0 0-14M10 6.5V10l2.5 1.5',
  client: 'M3 4h14v9H3zM7 17h6M10 13v4',
  tenant: 'M10 3.5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M4 17a6 5 0 0 1 12 0',
  pulse: 'M2 10h3.5L8 4l4 12 2.5-6H18',
  search: 'M9 3.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11M13 13l4 4',
  close: 'M5 5l10 10M15 5L5 15',
  copy: 'M7.5 7.5h9v9h-9zM12.5 4.5v-1h-9v9h1',
  check: 'M4 10.5l4 4 8-9',
  link: 'M8 12l4-4M9 5.5l1-1a3.9 3.9 0 0 1 5.5 5.5l-1 1M11 14.5l-1 1A3.9 3.9 0 0 1 4.5 10l1-1',
  warning: 'M10 3l8 14H2zM10 8.5v3.5M10 14.5v.01',
  sun:
    'M10 7a3 3 0 1 0 0 6 3 3 0 0 0 0-6M10 2v2M10 16v2M2 10h2M16 10h2' +
    'M4.3 4.3l1.4 1.4M14.3 14.3l1.4 1.4M4.3 15.7l1.4-1.4M14.3 5.7l1.4-1.4',
  moon: 'M16.5 12A7 7 0 0 1 8 3.5 7 7 0 1 0 16.5 12',
  keyboard: 'M2 5h16v10H2zM5.5 8.5h.01M8.5 8.5h.01M11.5 8.5h.01M14.5 8.5h.01M7 12h6',
  right: 'M8 5l5 5-5 5',
  down: 'M5 8l5 5 5-5',
  up: 'M10 16.5v-13M5 8.5l5-5 5 5',
  stop: 'M5 5h10v10H5z',
  value: 'M5 3h7l3 3v11H5zM8 10h4M8 13h4',
  refresh: 'M16 10a6 6 0 1 1-2-4.5L16 7.5M16 3.5v4h-4',
  undo: 'M7 4L3.5 7.5 7 11M3.5 7.5H12a4.25 4.25 0 0 1 0 8.5H8',
  pause: 'M7 4.5v11M13 4.5v11',
  play: 'M6 4l10 6-10 6z',
} as const;

export type IconName = keyof typeof PATHS;

export const Icon = ({ name }: { readonly name: IconName }): VNode => (
  <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
    <path d={PATHS[name]} />
  </svg>
);
