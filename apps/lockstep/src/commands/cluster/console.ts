import type { ConsoleTicket } from '@lockstep/admin/api';
import { chooseMember, sendOne } from '../../client/admin-client.ts';
import type { AdminFailure } from '../../client/admin-failure.ts';
import { printJson } from '../../client/output.ts';

const ANSWER_MS_MAX = 20_000;

/** The ticket is in the link's fragment, which a browser puts in no request and no Referer. */
export async function printConsoleLink(addresses: readonly string[], json: boolean): Promise<void> {
  const { address } = await chooseMember(addresses);
  const page = `${address.includes('://') ? '' : 'http://'}${address}/`;
  const login = await sendOne<ConsoleTicket>(address, '/api/ticket', {}, ANSWER_MS_MAX).catch(
    (failure: AdminFailure) => {
      // This caller administers without a credential, and so does its browser.
      if (failure.status !== 409) throw new Error(`${address}: ${failure.message}`);
    },
  );
  const link = login ? `${page}#/login?ticket=${encodeURIComponent(login.ticket)}` : page;
  if (json) return printJson({ link, seconds: login?.seconds });
  console.log(link);
  if (login) console.error(`The link logs in once, within ${login.seconds / 60} minutes.`);
}
