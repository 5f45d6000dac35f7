// The page, its filters and its selection are in the URL's fragment, so any view can be shared.
import { type Query, withQuery } from '../client/requests.ts';
import { Cell, useStore } from './store.ts';

export interface Route {
  readonly page: string;
  readonly params: Readonly<Record<string, string | undefined>>;
}

function readRoute(): Route {
  const [, page, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash)!;
  return { page: page || 'locks', params: Object.fromEntries(new URLSearchParams(query)) };
}

const route = new Cell(readRoute());
addEventListener('hashchange', () => route.set(readRoute()));

export const useRoute = (): Route => useStore(route).value;

export const linkTo = (page: string, params: Query = {}): string => withQuery(`#/${page}`, params);

/** Changes parameters of this page; undefined removes one. `push` adds a step for Back. */
export function setParams(changes: Query, mode: 'push' | 'replace' = 'replace'): void {
  const link = linkTo(route.value.page, { ...route.value.params, ...changes });
  if (link === location.hash) return;
  if (mode === 'push') history.pushState(null, '', link);
  else history.replaceState(null, '', link);
  route.set(readRoute());
}
