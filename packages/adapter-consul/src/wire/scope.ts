// Parameters that aim a request at other data. Ignoring one would read or change the wrong keys.
import { type Call, type Reply, textReply } from './call.ts';
import { NO_NAMESPACES } from './errors.ts';

const NO_PATH = textReply(500, 'No path to datacenter');
const NO_PEERS = textReply(
  400,
  'Cluster peering and sameness groups are not supported. Remove them.',
);

/** An agent answers these itself, whatever datacenter its client is set to. */
const OF_THE_AGENT = /^\/v1\/(agent\/|catalog\/datacenters$)/;

export function refusalOfScope({ path, query }: Call, datacenter: string): Reply | undefined {
  if (query.size === 0) return undefined;
  const asked = query.get('datacenter') || query.get('dc') || datacenter;
  if (asked !== datacenter && !OF_THE_AGENT.test(path)) return NO_PATH;
  if (query.get('ns') || query.get('partition')) return NO_NAMESPACES;
  // Only Consul Enterprise knows these spellings, and it serves the default.
  if (isOther(query.get('namespace')) || isOther(query.get('ap'))) return NO_NAMESPACES;
  return query.get('peer') || query.get('sameness-group') || query.get('sg') ? NO_PEERS : undefined;
}

const isOther = (name: string | undefined): boolean => Boolean(name) && name !== 'default';
