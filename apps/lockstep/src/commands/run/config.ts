import { printable } from '@lockstep/model';
import { printJson } from '../../client/output.ts';
import { printTable } from '../../client/table.ts';
import { withDiscovery } from '../../member/discovery.ts';
import { withoutTakenPorts } from '../../settings/default-ports.ts';
import { withDualStack } from '../../settings/dual-stack.ts';
import { OPTIONS, type Option } from '../../settings/options.ts';
import { readServeSettings, withOrigin } from '../../settings/sources.ts';
import { refusedClients } from './refused-clients.ts';
import { checkStart } from './start-check.ts';

const SECRET = /(password|secret|digests?)$/;
/** A secret key, or a URL with a password or a query, that was put in a backup flag by mistake. */
const MISPLACED_SECRET = /AGE-SECRET-KEY-|:\/\/.*[@?]/i;

const isSecret = (name: string, value: string): boolean =>
  SECRET.test(name) ? value !== '' : name.startsWith('backup-') && MISPLACED_SECRET.test(value);

/**
 * Prints the settings that `lockstep serve` would have with these flags, and their sources. Then
 * rejects if `serve` would refuse them.
 */
export async function printConfig(
  flags: Readonly<Record<string, string>>,
  json: boolean,
): Promise<void> {
  const given = await withDualStack(await withDiscovery(readServeSettings(flags, process.env)));
  // The member may be running, and have the ports itself.
  const read = await withoutTakenPorts(given, async () => true);
  const { settings, origins, zoo } = read;
  const warnings = [...read.warnings];
  const log = { info() {}, warn: (text: string) => void warnings.push(text) };
  const refusal = await checkStart(read, log).catch((error: Error) => withOrigin(error, read));
  const values: Readonly<Record<string, string>> = settings;
  const rows = (OPTIONS as readonly Option[]).map(({ name, scope }) => ({
    name,
    value: isSecret(name, values[name]!) ? '(hidden)' : values[name]!,
    source: origins.get(name) ?? 'default',
    scope,
  }));
  const hasToken = Boolean(
    settings['admin-token-file'] || process.env.LOCKSTEP_ADMIN_TOKEN?.trim(),
  );
  if (hasToken) {
    const source = settings['admin-token-file'] || 'LOCKSTEP_ADMIN_TOKEN';
    rows.push({ name: 'admin-token', value: '(hidden)', source, scope: 'member' });
  }
  const refused = refusedClients(read, hasToken);
  if (json) {
    printJson({ settings: rows, refused, warnings, ...(refusal && { error: refusal.message }) });
  } else {
    printTable(
      ['setting', 'value', 'source'],
      rows.map(({ name, value, source, scope }) => [
        scope === 'cluster' ? `${name} *` : name,
        value,
        source,
      ]),
    );
    console.log('* Used when the cluster is created. `lockstep option` shows the current value.');
    if (refused.length > 0)
      console.log('\nClients that this member refuses, besides those that fail a login:');
    for (const line of refused) console.log(printable(`- ${line}`));
    for (const warning of warnings) {
      if (!zoo?.mistakes.includes(warning)) console.error(printable(`warning: ${warning}`));
    }
  }
  if (refusal) throw refusal;
}
