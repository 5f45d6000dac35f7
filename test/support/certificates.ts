import 'reflect-metadata';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AuthorityKeyIdentifierExtension, X509Certificate, X509CrlGenerator } from '@peculiar/x509';
import {
  type CertificateFiles,
  issueCertificate,
  openAuthority,
} from '../../apps/lockstep/src/commands/run/certificates.ts';

/** An authority in a temporary directory that signs what a test asks for. */
export class TestAuthority {
  readonly directory = mkdtempSync(join(tmpdir(), 'lockstep-certificates-'));
  readonly ca = join(this.directory, 'ca.pem');

  /** Another certificate of the same name takes the place of the former. */
  async issue(name: string, hosts: readonly string[] = []): Promise<CertificateFiles> {
    return issueCertificate(this.directory, await openAuthority(this.directory), name, hosts);
  }

  /** One for servers on loopback. */
  issueLocal(name: string): Promise<CertificateFiles> {
    return this.issue(name, ['localhost', '127.0.0.1']);
  }

  /** Writes the list of those that are trusted no more; gives its file. */
  async revoke(...certificates: readonly CertificateFiles[]): Promise<string> {
    const { certificate, key } = await openAuthority(this.directory);
    const entries = certificates.map(({ cert }) => {
      const { serialNumber } = new X509Certificate(readFileSync(cert, 'utf8'));
      return { serialNumber, revocationDate: new Date() };
    });
    const list = await X509CrlGenerator.create({
      ...{ issuer: certificate.subjectName, signingKey: key, entries },
      extensions: [await AuthorityKeyIdentifierExtension.create(certificate.publicKey)],
      thisUpdate: new Date(Date.now() - 60_000),
      nextUpdate: new Date(Date.now() + 3_600_000),
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
    });
    const file = join(this.directory, 'revoked.pem');
    writeFileSync(file, list.toString('pem'));
    return file;
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
