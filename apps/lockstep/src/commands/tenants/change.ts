import { setTimeout as sleep } from 'node:timers/promises';
import type { TenantReply, TenantRequest } from '@lockstep/admin/api';
import { formatBytes } from '@lockstep/model';
import { sendAny } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { printJson } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { connectionExamples } from './examples.ts';
import { printLines, stillOpen, type TenantFlags, tenantLines } from './show.ts';

/** HTTP status while another tenant's data is being counted. The change is then retried. */
const LOCKED = 423;
const PATIENCE_MS = 30_000;
const RETRY_MS = 100;

async function send(admin: readonly string[], request: TenantRequest): Promise<TenantReply> {
  for (const untilMs = performance.now() + PATIENCE_MS; ; await sleep(RETRY_MS)) {
    try {
      return await sendAny<TenantReply>(admin, '/api/tenants', request);
    } catch (error) {
      const isBusy = error instanceof AdminFailure && error.status === LOCKED;
      if (!isBusy || performance.now() > untilMs) throw error;
    }
  }
}

export async function changeTenant(request: TenantRequest, flags: TenantFlags): Promise<void> {
  const { admin, json, reason } = flags;
  const reply = await send(admin, { ...request, ...(reason && { reason }) });
  if (json) printJson(reply);
  else printLines(replyLines(request, reply));
}

function replyLines({ action, secretId }: TenantRequest, reply: TenantReply): string[] {
  const { name, secret } = reply;
  const secretLines = ['', `  export LOCKSTEP_SECRET=${secret}`, ''];
  switch (action) {
    case 'add':
      return [
        ...tenantLines(reply),
        '',
        `Give this secret to the clients of ${name}. It is shown only once:`,
        ...secretLines,
        ...connectionExamples(reply),
        ...(reply.authEnabled ? [] : ['', stillOpen()]),
      ];
    case 'set':
      return tenantLines(reply);
    case 'remove':
      return [
        `Removed the tenant ${name}. Its data stays (${formatBytes(reply.usedBytes)}).`,
        ...(reply.leases === 0 ? [] : [`Its leases (${reply.leases}) stay until they end.`]),
      ];
    case 'add-secret':
      return [
        `Added the secret with id ${reply.secretId} to ${name}. It is shown only once:`,
        ...secretLines,
        `See which secrets are in use: ${suggested(`lockstep tenant show ${name}`)}`,
        ...reply.secrets
          .filter(({ id }) => id !== reply.secretId)
          .map(({ id }) => {
            const revoke = suggested(`lockstep tenant secret revoke ${name} ${id}`);
            return `When no client needs secret ${id}: ${revoke}`;
          }),
      ];
    case 'revoke-secret':
      return [
        `Revoked the secret with id ${secretId} of ${name}. It has ${reply.secrets.length} left.`,
        ...(reply.secrets.length > 0
          ? []
          : [`To add one, run: ${suggested(`lockstep tenant secret add ${name}`)}`]),
      ];
  }
}
