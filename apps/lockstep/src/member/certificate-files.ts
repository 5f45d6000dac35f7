import { X509Certificate } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import type { CertificateFile } from '@lockstep/admin';
import type { Credentials } from '@lockstep/listener';
import type { Security } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** `Credentials.secrets` is a new object after each renewal. */
const parsed = new WeakMap<SecureContextOptions, CertificateFile[]>();

/** The validity of the certificates and CAs that a member uses at present. */
export function certificateFiles(settings: Settings, security: Security): CertificateFile[] {
  const files = [
    ...filesOf(
      security.clients,
      settings['cert-file'],
      settings['trusted-ca-file'],
      settings['admin-ca-file'],
    ),
    ...filesOf(security.peers, settings['peer-cert-file'], settings['peer-trusted-ca-file']),
  ];
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

function filesOf(
  credentials: Credentials | undefined,
  certPath: string,
  caPath: string,
  adminCaPath = '',
): CertificateFile[] {
  if (credentials === undefined) return [];
  const { secrets } = credentials;
  const cas = [secrets.ca ?? []].flat();
  const [ca, adminCa] = caPath === '' ? [[], cas] : [cas.slice(0, 1), cas.slice(1)];
  // A chain ends with its first expiry. In a rotation, a CA file has the old CA and the new one.
  const files = parsed.get(secrets) ?? [
    ...byExpiry(certPath, secrets.cert).slice(0, 1),
    ...byExpiry(caPath, ca).slice(-1),
    ...byExpiry(adminCaPath, adminCa).slice(-1),
  ];
  parsed.set(secrets, files);
  return files;
}

function byExpiry(path: string, pem: SecureContextOptions['cert']): CertificateFile[] {
  const files = (String(pem ?? '').match(PEM) ?? []).flatMap((block) => {
    try {
      const { validFrom, validTo } = new X509Certificate(block);
      return [{ path, validFrom: Date.parse(validFrom), validTo: Date.parse(validTo) }];
    } catch {
      // TLS skips a broken block in a CA file too.
      return [];
    }
  });
  return files.sort((a, b) => a.validTo - b.validTo);
}
