// The CA, certificate and key that a command uses, read as a member reads its own.
import { readCertificates, readKeyPair, TlsFileError } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { expandHome } from '../settings/text-file.ts';

type Paths = Partial<Record<'cacert' | 'cert' | 'key', string | undefined>>;

export interface ClientTls {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly allowPartialTrustChain?: true;
}

/** `prefix` is that of the three flags: `--` or `--source-`. Throws INVALID_OPTION. */
export function readClientTls(paths: Paths, prefix: string): ClientTls {
  const refusal = (flag: keyof Paths, why: string): LockstepError =>
    new LockstepError('INVALID_OPTION', prefix + flag, paths[flag]!, why);
  const { cacert, cert, key } = paths;
  if (cert !== undefined && key === undefined) throw refusal('cert', `it needs ${prefix}key`);
  const files = {
    trustedCaFile: expandHome(cacert ?? ''),
    certFile: expandHome(cert ?? ''),
    keyFile: expandHome(key ?? ''),
  };
  try {
    const cas = cacert === undefined ? undefined : readCertificates(files, 'trustedCaFile');
    if (cas?.certificates.length === 0) throw refusal('cacert', `it ${cas.problem}`);
    return {
      ...(cas && { ca: cas.pem, allowPartialTrustChain: true }),
      ...(cert !== undefined && readKeyPair(files, 'certFile', 'keyFile').pem),
    };
  } catch (error) {
    if (!(error instanceof TlsFileError)) throw error;
    const flag = error.file === 'certFile' ? 'cert' : error.file === 'keyFile' ? 'key' : 'cacert';
    throw refusal(flag, `it ${error.problem}`);
  }
}
