import type { ByteString } from '@lockstep/model';
import type { NamedRecords, NameSpace } from '@lockstep/state-machine';

export const CONSUL_NAMES: NameSpace = {
  name: 'consul',
  defaultPrefixes: (tenant) => [`${tenant}/`],
  faultOf: (prefix) => (prefix.startsWith('/') ? 'a key does not begin with a slash' : undefined),
};

export const BY_KEY: NamedRecords = { space: CONSUL_NAMES };

const lockKeyOf = (name: ByteString): ByteString => `${name}/.lock`;

export const BY_LOCK_NAME: NamedRecords = { ...BY_KEY, nameOf: lockKeyOf, nameAt: lockKeyOf };
