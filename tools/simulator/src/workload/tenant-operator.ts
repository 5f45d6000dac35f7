import type { Principal } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { FIRST_TENANT_PRINCIPAL } from '@lockstep/state-machine';
import {
  credentialOfSecret,
  encodeChange,
  encodeRemove,
  newSecret,
  type Prefix,
  Refusal,
  type TenantChange,
  type TenantRecord,
  tenantsOf,
} from '@lockstep/tenants';
import type { Stream } from '../seed.ts';
import { ProtocolClient } from './protocol-client.ts';

const TENANTS = ['pay', 'ads'] as const;
const QUOTAS_BYTES = [0, 8000, 12_000, 20_000, 60_000];
const PAUSE_MS = 250;

const prefixesOf = (space: string, prefixes: string): Prefix[] =>
  prefixes.split(' ').map((prefix) => ({ space, prefix, isReadOnly: false }));

/** Names that the other clients use. In Redis, `0` also owns `lock:0`. */
const PREFIXES: readonly Prefix[] = [
  ...prefixesOf('etcd', 'k0 k1 k2 k3 k4 k5 k6 k7 kz e mutex'),
  ...prefixesOf('zookeeper', '/n0/ /n1/ /n2/ /n3/ /n4/ /lock0/ /box0/'),
  ...prefixesOf('redis', 'c s0 s1 s2 s3 s4 s5 0 1 2 guarded high resource x y'),
  ...prefixesOf('consul', 'job/ leader d/a/ d/b/'),
];

/** Chooses a client's principals: mostly one tenant's, sometimes the other's or a revoked one. */
export function actingForTenants(stream: Stream): (replica: MemberReplica) => Principal {
  const usual = stream.pick(TENANTS);
  return ({ state }) => {
    const tenants = tenantsOf(state);
    const tenant = tenants.named(stream.chance(0.25) ? stream.pick(TENANTS) : usual);
    if (tenant === undefined) return 0;
    const number = stream.chance(0.05)
      ? stream.between(1, tenants.settings.lastCredential)
      : stream.pick(tenant.record.credentials).number;
    return FIRST_TENANT_PRINCIPAL + number;
  };
}

/** Adds the tenants while their names are in use, and keeps changing them. */
export class TenantOperator extends ProtocolClient {
  protected act(): void {
    const { members, oracle, stream } = this.context;
    const node = members.pick(stream, false)?.node;
    const replica = node?.replica;
    this.done(PAUSE_MS);
    if (!node || !replica || replica.state.featureLevel < SINCE.tenants) return;
    const name = stream.pick(TENANTS);
    const tenants = tenantsOf(replica.state);
    const taken = tenants.all().flatMap(({ record }) => record.prefixes);
    const free = PREFIXES.filter(
      (one) => !taken.some(({ space, prefix }) => space === one.space && prefix === one.prefix),
    );
    const [what, change] = this.#change(tenants.named(name)?.record, stream.shuffled(free));
    const command = change ? encodeChange({ name, isNew: false, ...change }) : encodeRemove(name);
    oracle.commands.submit(node, replica, command, (outcome) => {
      if (outcome?.kind !== 'done') return;
      this.count(`tenant ${what}: ${outcome.result instanceof Refusal ? 'refused' : 'done'}`);
    });
  }

  /** Without a change, the tenant is to be removed. */
  #change(record: TenantRecord | undefined, free: Prefix[]): [string, Partial<TenantChange>?] {
    const { stream } = this.context;
    const limits = { quotaBytes: stream.pick(QUOTAS_BYTES), leasesMax: stream.pick([2, 100]) };
    const addCredentials = [credentialOfSecret(newSecret(stream))];
    if (record === undefined) {
      const addPrefixes = free.slice(0, Math.ceil(PREFIXES.length / 2));
      return ['add', { isNew: true, limits, addCredentials, addPrefixes }];
    }
    const draw = stream.below(20);
    if (draw < 1) return ['remove'];
    if (draw < 7) return ['quota', { limits }];
    if (draw < 12) {
      const removeCredentials = record.credentials.slice(0, -1).map(({ number }) => number);
      return ['rotation', { addCredentials, removeCredentials }];
    }
    const removePrefixes = stream.shuffled(record.prefixes).slice(0, stream.below(3));
    return ['prefixes', { removePrefixes, addPrefixes: free.slice(0, stream.below(4)) }];
  }
}
