import type { AccessView } from '@lockstep/admin/api';
import { get, post, type RequestError } from '../client/requests.ts';
import { Cell } from './store.ts';

/** What this browser may do. Undefined until the member has answered. */
export const access = new Cell<AccessView | undefined>(undefined);
export const accessError = new Cell<RequestError | undefined>(undefined);
export const isLoginOpen = new Cell(false);

/** The identity for which the pages have loaded their data. */
let reader: AccessView | undefined;

export async function refreshAccess(): Promise<void> {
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
