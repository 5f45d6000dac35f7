import {
  type Client,
  type ConnectOptions,
  connect,
  createClient,
  type TlsOptions,
} from '@lockstep/client';
import { LockstepError } from '@lockstep/model';
import { memberSecurity, tenantSecretSource } from './credentials.ts';

export interface EtcdFlags {
  readonly endpoints: string;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

function optionsOf({ endpoints, user, password }: EtcdFlags): ConnectOptions {
  const secret = password ?? (user && process.env.LOCKSTEP_ETCD_PASSWORD);
  if ((user === undefined) !== (secret === undefined) || user?.includes(':')) {
    const why = 'give a name with --user, and --password or LOCKSTEP_ETCD_PASSWORD with it';
    throw new LockstepError('INVALID_OPTION', '--user', 'the login', why);
  }
  const { ca, cert, key } = memberSecurity();
  const tls: TlsOptions | undefined = /https:/i.test(endpoints) ? { ca, cert, key } : undefined;
  const login =
    user === undefined ? { readSecret: tenantSecretSource() } : { user, password: secret };
  return { endpoints, tls, ...login };
}

function explain(error: unknown): never {
  if (!(error instanceof TypeError)) throw error;
  throw new LockstepError('INVALID_OPTION', '--endpoints', 'the connection', error.message);
}

export async function connectWith(flags: EtcdFlags): Promise<Client> {
  return connect(optionsOf(flags)).catch(explain);
}

/** Does not wait for the cluster. */
export function createClientWith(flags: EtcdFlags, grace?: number): Client {
  try {
    return createClient({ ...optionsOf(flags), grace });
  } catch (error) {
    return explain(error);
  }
}
