// Preloaded into a member in place of a Kubernetes cluster's DNS. Names under .svc resolve by the
// JSON file that CLUSTER_DNS names, which a test changes while the member runs.
import dns from 'node:dns';
import { readFileSync } from 'node:fs';

const { lookup } = dns;
dns.lookup = (name, ...rest) => {
  // Each pod has a loopback of its own.
  if (name === 'localhost') return lookup(process.env.POD_IP ?? name, ...rest);
  if (!name.endsWith('.svc')) return lookup(name, ...rest);
  const address = JSON.parse(readFileSync(process.env.CLUSTER_DNS, 'utf8'))[name];
  if (address !== undefined) return lookup(address, ...rest);
  const error = Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' });
  process.nextTick(rest.at(-1), error);
};
