import { BinaryReader } from '@lockstep/model';
import type { Settings } from '@lockstep/replica';
import { permits, readAcl } from '../state/acl.ts';
import { Permission } from '../wire/opcodes.ts';
import { subjectNames } from '../wire/subject-name.ts';
import { digestIdentity, identitiesOfWire } from './authentication.ts';

/** The usual choices of a zoo.cfg. A digest by any of them proves the same secret. */
const DIGEST_ALGORITHMS = ['sha1', 'sha256', 'sha3-256'];

/** A caller of the admin port reads with the identities that it would have in a session. */
export const readCheckFor: NonNullable<Settings['readCheckFor']> = (caller) => {
  const { address, tenant, secret, certificate } = caller;
  const [certificateName, ...certificateAliases] = certificate
    ? subjectNames(Buffer.from(certificate))
    : [];
  const identities = [...identitiesOfWire({ address, certificateName, certificateAliases }, {})];
  if (tenant !== undefined) identities.push({ scheme: 'sasl', id: tenant });
  if (tenant !== undefined && secret !== undefined) {
    const credentials = Buffer.from(`${tenant}:${secret}`);
    for (const algorithm of DIGEST_ALGORITHMS)
      identities.push({ scheme: 'digest', id: digestIdentity(credentials, algorithm) });
  }
  return (access) => permits(readAcl(new BinaryReader(access)), Permission.Read, { identities });
};
