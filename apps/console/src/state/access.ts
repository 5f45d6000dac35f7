import type { AccessView } from '@lockstep/admin/api';
import { get, post, type RequestError } from '../client/requests.ts';
import { Cell } from './store.ts';

/** What this browser may do. Undefined until the member has answered. */
export const access = new Cell<AccessView | undefined>(undefined);
export const accessError = new Cell<RequestError | undefined>(undefined);
/** Why the link from `lockstep console` did not log in. */
export const linkError = new Cell<RequestError | undefined>(undefined);
export const isLoginOpen = new Cell(false);

/** The identity for which the pages have loaded their data. */
let reader: AccessView | undefined;

/** Removes the ticket from the address first, so that Back and a bookmark do not keep it. */
async function logInByLink(): Promise<void> {
  const token = /^#\/login\?ticket=([\w-]+)$/.exec(location.hash)?.[1];
  if (token === undefined) return;
  location.replace('#/');
  await post('login', { token }).then(
    () => linkError.set(undefined),
    (error: RequestError) => linkError.set(error),
  );
}

// A link that is pasted into an open console does not load the page again.
addEventListener('hashchange', () => location.hash.startsWith('#/login') && refreshAccess());

export async function refreshAccess(): Promise<void> {
  await logInByLink();
  try {
    const view = await get<AccessView>('session');
    // The pages keep locks, keys and events, which must not stay on screen for another identity.
    if (view.mayRead && reader !== undefined && reader.tenant !== view.tenant) {
      location.reload();
      return;
    }
    if (view.mayRead) reader = view;
    access.set(view);
    accessError.set(undefined);
  } catch (error) {
    accessError.set(error as RequestError);
  }
}

export async function logIn(token: string): Promise<void> {
  await post('login', { token });
  await refreshAccess();
}

export async function logOut(): Promise<void> {
  await post('logout', {});
  await refreshAccess();
}
