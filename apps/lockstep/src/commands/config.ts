import { printable } from '@lockstep/model';
import { printJson } from '../client/output.ts';
import { printTable } from '../client/table.ts';
import { readAdminToken } from '../settings/admin-token.ts';
import { OPTIONS, type Option } from '../settings/options.ts';
import { readServeSettings } from '../settings/sources.ts';

const SECRET = /(password|secret|digests?)$/;

/** Prints the settings that `lockstep serve` would have with these flags, and their sources. */
export function printConfig(flags: Readonly<Record<string, string>>, json: boolean): void {
  const { settings, origins, ...read } = readServeSettings(flags, process.env);
  const warnings = [...read.warnings];
  const values: Readonly<Record<string, string>> = settings;
  const rows = (OPTIONS as readonly Option[]).map(({ name, scope }) => ({
    name,
    value: SECRET.test(name) && values[name] !== '' ? '(hidden)' : values[name]!,
    source: origins.get(name) ?? 'default',
    scope,
  }));
  if (readAdminToken(settings, process.env, (text) => warnings.push(text)) !== undefined) {
    const source = settings['admin-token-file'] || 'LOCKSTEP_ADMIN_TOKEN';
    rows.push({ name: 'admin-token', value: '(hidden)', source, scope: 'member' });
  }
  if (json) {
    printJson({ settings: rows, warnings });
    return;
  }
  printTable(
    ['setting', 'value', 'source'],
    rows.map(({ name, value, source, scope }) => [
      scope === 'cluster' ? `${name} *` : name,
      value,
      source,
    ]),
  );
  console.log('* Used when the cluster is created. `lockstep option` shows the current value.');
  for (const warning of warnings) console.error(printable(`warning: ${warning}`));
}
