import type { ByteString } from '@lockstep/model';

const CANONICAL = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
const UUID_LENGTH = 36;

/** Consul compares the bytes of a UUID, so its case does not matter. Other text stays as it is. */
export function canonicalId(id: ByteString): ByteString {
  if (id.length !== UUID_LENGTH || CANONICAL.test(id)) return id;
  const digits = id.replaceAll('-', '');
  if (!/^[\da-f]{32}$/i.test(digits)) return id;
  return digits.toLowerCase().replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Consul's error for a `canonicalId` that is no UUID. */
export function malformedId(id: ByteString): string | undefined {
  if (id === '' || CANONICAL.test(id)) return undefined;
  const cause =
    id.length === UUID_LENGTH
      ? 'UUID must be 32 hex digits and 4 hyphens'
      : 'UUID must be 36 characters';
  return `failed session lookup: index error: ${cause}`;
}
