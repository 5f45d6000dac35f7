import type { TenantPrefix, TenantRequest } from '@lockstep/admin/api';
import { type Command, InvalidArgumentError } from 'commander';
import type { AuthFlags } from '../commands/tenants/auth.ts';
import { parseWholeNumber } from '../settings/option-value.ts';
import { PROTOCOLS } from '../settings/options.ts';
import { withNames } from './names.ts';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';
import { wholeNumber } from './values.ts';

const loadViews = () => import('../commands/tenants/show.ts');
const loadAuth = () => import('../commands/tenants/auth.ts');

async function change(request: TenantRequest, flags: AdminFlags): Promise<void> {
  await (await import('../commands/tenants/change.ts')).changeTenant(request, flags);
}

interface ChangeFlags extends AdminFlags {
  readonly quota?: number;
  readonly maxLeases?: number;
  readonly maxConnections?: number;
  readonly maxWatches?: number;
  readonly redisDatabase?: number;
  readonly adoptKeys?: boolean;
  readonly prefix?: TenantPrefix[];
  readonly readPrefix?: TenantPrefix[];
  readonly certificate?: string[];
  readonly addPrefix?: TenantPrefix[];
  readonly addReadPrefix?: TenantPrefix[];
  readonly removePrefix?: TenantPrefix[];
  readonly addCertificate?: string[];
  readonly removeCertificate?: string[];
}

const names = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];

function prefixes(text: string, earlier: readonly TenantPrefix[] = []): TenantPrefix[] {
  const [, protocol, prefix] = /^(\w+)=(.*)$/s.exec(text) ?? [];
  if (protocol !== undefined) return [...earlier, { protocol, prefix: prefix! }];
  const form = `PROTOCOL=PREFIX, as in etcd=billing/. The protocols are ${PROTOCOLS.join(', ')}`;
  throw new InvalidArgumentError(`Expected ${form}.`);
}

function quotaOf(text: string): number {
  const bytes = text === 'none' ? 0 : parseWholeNumber(text, 'bytes');
  if (text === 'none' || (bytes !== undefined && bytes > 0)) return bytes!;
  throw new InvalidArgumentError('Expected a size above 0, such as 100MiB or 2GB, or none.');
}

const count = wholeNumber(0, 1_000_000_000);

const withLimits = (command: Command): Command =>
  command
    .option('--quota <size>', 'Space to reserve. With none, it shares what is left.', quotaOf)
    .option('--max-leases <n>', 'Leases and sessions. At first 10,000.', count)
    .option('--max-connections <n>', 'Connections to each member. At first 2,000.', count)
    .option('--max-watches <n>', 'Watches at each member. At first 100,000.', count)
    .addOption(reasonOption());

function requestOf(action: 'add' | 'set', name: string, flags: ChangeFlags): TenantRequest {
  const readable = flags.readPrefix ?? flags.addReadPrefix ?? [];
  const addPrefixes = [
    ...(flags.prefix ?? flags.addPrefix ?? []),
    ...readable.map((one) => ({ ...one, readOnly: true })),
  ];
  const fields = Object.entries({
    quotaBytes: flags.quota,
    leasesMax: flags.maxLeases,
    connectionsMax: flags.maxConnections,
    watchesMax: flags.maxWatches,
    addPrefixes: addPrefixes.length > 0 ? addPrefixes : undefined,
    redisDatabase: flags.redisDatabase,
    adoptKeys: flags.adoptKeys,
    removePrefixes: flags.removePrefix,
    addCertificates: flags.certificate ?? flags.addCertificate,
    removeCertificates: flags.removeCertificate,
  });
  return { action, name, ...Object.fromEntries(fields.filter(([, one]) => one !== undefined)) };
}

const below = (parent: Command, usage: string, description: string): Command =>
  parent.command(usage).description(description).addOption(adminOption()).addOption(outputOption());

const OWN = 'A further prefix to own, as in redis=jobs:. Can be repeated.';
const READ = "A prefix to read only, which may be another tenant's. Can be repeated.";
const CERTIFICATE = 'The common name of client certificates that log in as it. Can be repeated.';

export function declareTenant(program: Command): void {
  const tenant = program
    .command('tenant')
    .description('Give each team its own names, secret and quota in all protocols.');

  const add = below(tenant, 'add <name>', 'Add a tenant that owns NAME/…, and print its secret.');
  withNames(withLimits(add), { argument: 'none', options: ['prefix', 'readPrefix'] })
    .option('--prefix <protocol=prefix>', OWN, prefixes)
    .option('--read-prefix <protocol=prefix>', READ, prefixes)
    .option(
      '--redis-database <n>',
      'Own a whole Redis database, 1 to 15. Its clients see it as database 0.',
      wholeNumber(1, 15),
    )
    .option(
      '--adopt-keys',
      "Take that database with the keys in it, unless any is another tenant's.",
    )
    .option('--certificate <name>', CERTIFICATE, names)
    .action((name: string, flags: ChangeFlags) => change(requestOf('add', name, flags), flags));

  below(tenant, 'list', 'List the tenants and what they use.').action(async (flags: AdminFlags) =>
    (await loadViews()).printTenants(flags),
  );

  below(tenant, 'show <name>', "Show a tenant's prefixes, use, credentials and clients.").action(
    async (name: string, flags: AdminFlags) => (await loadViews()).printTenant(name, flags),
  );

  const set = below(tenant, 'set <name>', "Change a tenant's limits, prefixes or certificates.");
  const options = ['addPrefix', 'addReadPrefix', 'removePrefix'];
  withNames(withLimits(set), { argument: 'none', options })
    .option('--add-prefix <protocol=prefix>', OWN, prefixes)
    .option('--add-read-prefix <protocol=prefix>', READ, prefixes)
    .option(
      '--remove-prefix <protocol=prefix>',
      "It closes the tenant's connections. Can be repeated.",
      prefixes,
    )
    .option('--add-certificate <name>', CERTIFICATE, names)
    .option(
      '--remove-certificate <name>',
      'It closes the connections that use it. Can be repeated.',
      names,
    )
    .action((name: string, flags: ChangeFlags) => {
      const request = requestOf('set', name, flags);
      if (Object.keys(request).length === 2) set.error('error: name a change; see --help');
      return change(request, flags);
    });

  below(tenant, 'remove <name>', 'Remove a tenant and close its connections. Its data stays.')
    .addOption(reasonOption())
    .action((name: string, flags: AdminFlags) => change({ action: 'remove', name }, flags));

  const secret = tenant.command('secret').description("Rotate a tenant's secrets.");
  below(secret, 'add <name>', 'Print a further secret. The others stay valid.')
    .addOption(reasonOption())
    .action((name: string, flags: AdminFlags) => change({ action: 'add-secret', name }, flags));
  below(secret, 'revoke <name>', 'End a secret, and close the connections that use it.')
    .argument('<id>', 'The number that `lockstep tenant show` lists.', secretIdOf)
    .addOption(reasonOption())
    .action((name: string, secretId: number, flags: AdminFlags) =>
      change({ action: 'revoke-secret', name, secretId }, flags),
    );
}

const secretIdOf = (text: string): number => wholeNumber(1, 2 ** 30)(text);

export function declareAuth(program: Command): void {
  const auth = program.command('auth').description('Require a login on every port.');
  below(auth, 'enable', 'Refuse anonymous clients. Lists the ones that are connected.')
    .option('--dry-run', 'Only list the clients that would be cut off.')
    .option('-y, --yes', 'Do not ask in a terminal before cutting clients off.')
    .addOption(reasonOption())
    .action(async (flags: AuthFlags) => (await loadAuth()).enableAuth(flags));
  below(auth, 'disable', "Serve anonymous clients again, with access to all tenants' data.")
    .addOption(reasonOption())
    .action(async (flags: AuthFlags) => (await loadAuth()).disableAuth(flags));
  below(auth, 'status', 'Show whether a login is required, and the anonymous clients.').action(
    async (flags: AuthFlags) => (await loadAuth()).printAuth(flags),
  );
}
