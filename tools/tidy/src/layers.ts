/**
 * The entries of each package's `src/`, lowest layer first. An entry imports only from itself and
 * from those before it, types included. Files at the root that are not listed may import anything.
 */
export const LAYERS: Readonly<Record<string, string>> = {
  'packages/adapter-consul': 'wire state procedures local session',
  'packages/adapter-etcd':
    'gen wire http2 state procedures backup migration local services session',
  'packages/adapter-redis':
    'wire state values acl scripting local commands procedures session client migration',
  'packages/adapter-zookeeper': 'wire state procedures local requests session admin migration',
  'packages/backup': 'target encryption format restore archiver',
  'packages/client':
    'errors.ts api.ts arguments.ts gen etcd.ts async telemetry connection streams queue recipes ' +
    'work',
  'packages/controller': 'store.ts time formats jobs groups',
  'packages/lua': 'runtime syntax compiler library',
  'packages/replica':
    'arrivals scheduler clients contract.ts engine.ts options.ts key-store.ts locks adapter.ts ' +
    'checkpoint log ' +
    'requests host.ts membership leader recovery snapshot backup loop replica.ts node testing',
  'packages/state-machine':
    'contract contract.ts records store transaction lease waiters fences lock bridge joint ' +
    'changes system tenancy checkpoint apply',
  'packages/tenants': 'state procedures local testing',
  'apps/console': 'logo.svg styles text client state widgets pages shell',
  'apps/lockstep':
    'version.ts exit-code.ts inherited-descriptors.ts settings client member adapters commands cli',
};
