import { type Client, connect, type TlsOptions } from '@lockstep/client';
import { LockstepError } from '@lockstep/model';
import { memberSecurity, tenantSecretSource } from './credentials.ts';

export interface EtcdFlags {
  readonly endpoints: string;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

export async function connectWith({ endpoints, user, password }: EtcdFlags): Promise<Client> {
  const secret = password ?? (user && process.env.LOCKSTEP_ETCD_PASSWORD);
  if ((user === undefined) !== (secret === undefined) || user?.includes(':')) {
    const why = 'give a name with --user, and --password or LOCKSTEP_ETCD_PASSWORD with it';
    throw new LockstepError('INVALID_OPTION', '--user', 'the login', why);
  }
  const { ca, cert, key } = memberSecurity();
  const tls: TlsOptions | undefined = /https:/i.test(endpoints) ? { ca, cert, key } : undefined;
  const login =
    user === undefined ? { readSecret: tenantSecretSource() } : { user, password: secret };
  return connect({ endpoints, tls, ...login }).catch((error) => {
    if (!(error instanceof TypeError)) throw error;
    throw new LockstepError('INVALID_OPTION', '--endpoints', 'the connection', error.message);
  });
}
