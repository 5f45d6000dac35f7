import { LockstepError } from '@lockstep/model';
import { readSecretLines } from '../settings/secret-file.ts';

export interface SecretFlags {
  readonly secret?: string | undefined;
  readonly secretFile?: string | undefined;
}

const FORM = /^lst_[\da-f]{40}$/;

/** A tenant's secret: from a flag, or else from a variable. Throws INVALID_OPTION. */
export function tenantSecretOf({ secret, secretFile }: SecretFlags): string | undefined {
  const { LOCKSTEP_SECRET: variable, LOCKSTEP_SECRET_FILE: fileVariable } = process.env;
  const inFile = (origin: string, file: string): string =>
    checked(`${origin} ${file}`, readSecretLines(origin, file)[0] ?? '');
  if (secret !== undefined && secretFile !== undefined) {
    throw new LockstepError('INVALID_OPTION', '--secret', 'the flag', 'leave out --secret-file');
  }
  if (secret !== undefined) return checked('--secret', secret);
  if (secretFile !== undefined) return inFile('--secret-file', secretFile);
  if (fileVariable) return inFile('LOCKSTEP_SECRET_FILE', fileVariable);
  return variable ? checked('LOCKSTEP_SECRET', variable) : undefined;
}

function checked(origin: string, text: string): string {
  if (FORM.test(text.trim())) return text.trim();
  const why = "a tenant's secret is lst_ and 40 hex digits, as `lockstep tenant add` prints it";
  throw new LockstepError('INVALID_OPTION', origin, 'the secret', why);
}
