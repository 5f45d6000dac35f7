import { encodeTransaction } from '@lockstep/adapter-redis';
import { BinaryWriter, SINCE } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { FIRST_TENANT_PRINCIPAL } from '@lockstep/state-machine';
import {
  credentialOfSecret,
  encodeChange,
  encodeRemove,
  newSecret,
  Refusal,
  tenantsOf,
} from '@lockstep/tenants';
import { ProtocolClient } from './protocol-client.ts';

const NAME = 'owner';
const DATABASES = [3, 4];
/** The other tenants have prefixes of the first two. */
const KEYS = ['x', 'y', 'unowned'];
const COMMANDS = [
  'SET KEY v PX 900',
  'RPUSH KEY v',
  'DEL KEY',
  'MOVE KEY NUMBER',
  'COPY KEY KEY DB NUMBER',
  'FLUSHDB',
  'SWAPDB 3 4',
];
const PAUSE_MS = 30;

/** Adds and removes a tenant with a Redis database, while all tenants and others write there. */
export class DatabaseTenant extends ProtocolClient {
  protected act(): void {
    const { members, oracle, stream } = this.context;
    const node = members.pick(stream, false)?.node;
    this.done(PAUSE_MS);
    if (!node?.replica || node.replica.state.featureLevel < SINCE.tenantDatabases) return;
    const [what, command] = this.#next(node.replica);
    oracle.commands.submit(node, node.replica, command, (outcome) => {
      if (outcome?.kind !== 'done' || outcome.result instanceof Refusal) return;
      this.count(`database tenant: ${what}`);
    });
  }

  #next({ state }: MemberReplica): [what: string, command: Uint8Array] {
    const { stream } = this.context;
    const tenants = tenantsOf(state);
    const exists = tenants.named(NAME) !== undefined;
    if (exists && stream.chance(0.05)) return ['remove', encodeRemove(NAME)];
    if (!exists && stream.chance(0.2)) {
      const database = { number: stream.pick(DATABASES), adoptsKeys: stream.chance(0.7) };
      const addCredentials = [credentialOfSecret(newSecret(stream))];
      return ['add', encodeChange({ name: NAME, isNew: true, database, addCredentials })];
    }
    const credentials = tenants.all().map(({ record }) => record.credentials[0]!);
    const principal = stream.pick([
      0,
      ...credentials.map(({ number }) => FIRST_TENANT_PRINCIPAL + number),
    ]);
    const commands = Array.from({ length: stream.between(1, 4) }, () => {
      const line = stream.pick(COMMANDS).replace('NUMBER', String(stream.pick(DATABASES)));
      return {
        db: stream.pick(DATABASES),
        argv: line.replaceAll('KEY', stream.pick(KEYS)).split(' '),
      };
    });
    const args = { client: undefined, watched: [], commands };
    return ['write', encodeTransaction(new BinaryWriter(256), principal, args)];
  }
}
