// Describes a member's certificates, CAs and revocation lists for `doctor`.
import type { X509Certificate } from 'node:crypto';
import type { CertificateFile } from '@lockstep/admin';
import { allows, type Credentials, type TlsFiles } from '@lockstep/listener';
import type { Security } from '../settings/security.ts';

type Fault = CertificateFile['fault'];

/** `Credentials.files` is a new object after each renewal. */
const described = new WeakMap<TlsFiles, CertificateFile[]>();

export function certificateFiles({ clients, peers }: Security): CertificateFile[] {
  const byPath = new Map<string, CertificateFile>();
  for (const credentials of [clients, peers]) {
    if (credentials === undefined) continue;
    const { files } = credentials;
    const all = described.get(files) ?? describe(credentials, files);
    described.set(files, all);
    for (const file of all) if (!byPath.get(file.path)?.fault) byPath.set(file.path, file);
  }
  return [...byPath.values()];
}

function describe(credentials: Credentials, files: TlsFiles): CertificateFile[] {
  const { certFile, clientCertFile, trustedCaFile, adminCaFile, revokedFile } = credentials.options;
  const { own, client, trusted, admin, revoked = [] } = files;
  const lists = revoked.flatMap(({ thisUpdate: validFrom, nextUpdate: validTo, format }) =>
    validTo === undefined ? [] : [{ path: revokedFile!, validFrom, validTo, listFormat: format }],
  );
  // A chain expires with its first certificate. A CA file, as in a rotation, with its last.
  return [
    ...byExpiry(certFile, own.chain, ownFault(credentials, files)).slice(0, 1),
    ...byExpiry(clientCertFile, client?.chain, clientFault(credentials, files)).slice(0, 1),
    ...byExpiry(trustedCaFile, trusted?.certificates).slice(-1),
    ...byExpiry(adminCaFile, admin?.certificates).slice(-1),
    ...lists.sort((a, b) => a.validTo - b.validTo).slice(0, 1),
  ];
}

function byExpiry(
  path = '',
  certificates: readonly X509Certificate[] = [],
  fault?: Fault,
): CertificateFile[] {
  return certificates
    .map(({ validFrom, validTo }) => [Date.parse(validFrom), Date.parse(validTo)] as const)
    .map(([validFrom, validTo]) => ({ path, validFrom, validTo, fault }))
    .sort((a, b) => a.validTo - b.validTo);
}

const PEER_REMEDY =
  "A member's certificate must not be revoked, and needs the usage clientAuth. It must pass " +
  '--peer-cert-allowed-cn or --peer-cert-allowed-hostname, or without these name the host of ' +
  'its peer address.';

function ownFault(credentials: Credentials, { own, client }: TlsFiles): Fault {
  if (!allows(own.chain[0]!.toLegacyObject(), 'serverAuth')) {
    const reason = 'is no server certificate: its extended key usage lacks serverAuth';
    return { reason, remedy: 'Issue the certificate again, with the usage serverAuth.' };
  }
  if (credentials.options.member === undefined || client !== undefined) return undefined;
  const objection = credentials.objectionTo(own);
  if (objection === undefined) return undefined;
  return {
    reason: `does not suit connections to other members: ${objection}`,
    remedy: `${PEER_REMEDY} --peer-client-cert-file can name a second certificate for this.`,
  };
}

function clientFault(credentials: Credentials, { client }: TlsFiles): Fault {
  const objection = client && credentials.objectionTo(client);
  if (objection === undefined) return undefined;
  const instead = credentials.outgoing === client ? '' : ', so --peer-cert-file is presented';
  const reason = `does not suit connections to other members: ${objection}${instead}`;
  return { reason, remedy: PEER_REMEDY };
}
