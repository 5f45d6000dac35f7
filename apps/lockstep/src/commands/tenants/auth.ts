import { createInterface } from 'node:readline/promises';
import type { AuthRequest, AuthStatus } from '@lockstep/admin/api';
import { askAny, sendAny } from '../../client/admin-client.ts';
import { printJson } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { printClients, type TenantFlags } from './show.ts';

export interface AuthFlags extends TenantFlags {
  readonly dryRun?: true;
  readonly yes?: true;
}

const askStatus = ({ admin }: AuthFlags): Promise<AuthStatus> => askAny(admin, '/api/auth');

const send = (action: AuthRequest['action'], { admin, reason }: AuthFlags): Promise<AuthStatus> =>
  sendAny(admin, '/api/auth', { action, ...(reason && { reason }) });

function printAnonymous(status: AuthStatus, heading: string): void {
  console.log(status.clients.length === 0 ? 'No anonymous client is connected.' : heading);
  printClients(status);
}

export async function printAuth(flags: AuthFlags): Promise<void> {
  const status = await askStatus(flags);
  if (flags.json) return printJson(status);
  const state = status.enabled ? 'enabled' : 'disabled';
  console.log(`Authentication is ${state}. Tenants: ${status.tenants}.`);
  if (!status.enabled)
    printAnonymous(status, '`lockstep auth enable` would cut off these clients:');
}

/** Asks only in a terminal, and only if clients would be cut off. */
async function isConfirmed(flags: AuthFlags): Promise<boolean> {
  if (flags.yes || flags.json || !process.stdin.isTTY || !process.stdout.isTTY) return true;
  const status = await askStatus(flags);
  if (status.enabled || status.clients.length === 0) return true;
  printAnonymous(status, 'These anonymous clients would be cut off, and lose their locks:');
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const answer = await terminal.question('Enable authentication? [y/N] ').catch(() => '');
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}

export async function enableAuth(flags: AuthFlags): Promise<void> {
  if (flags.dryRun) return printAuth(flags);
  if (!(await isConfirmed(flags))) throw new Error('nothing was changed');
  const status = await send('enable', flags);
  if (flags.json) printJson(status);
  else if (!status.changed) console.log('Authentication is already enabled.');
  else {
    console.log(
      `Authentication is enabled. To undo it, run: ${suggested('lockstep auth disable')}`,
    );
    printAnonymous(status, 'These anonymous clients were cut off:');
  }
  if (status.tenants === 0)
    console.error('warning: there is no tenant yet; see `lockstep tenant add`');
  if (status.trustsLoopback) {
    console.error(
      "note: only root and the member's own user, on a member's machine, administer now; run no " +
        'tenant as either, or start the members with --admin-token-file',
    );
  }
}

export async function disableAuth(flags: AuthFlags): Promise<void> {
  const status = await send('disable', flags);
  if (flags.json) printJson(status);
  else if (!status.changed) console.log('Authentication is already disabled.');
  else console.log("Authentication is disabled: anonymous clients can reach all tenants' data.");
}
