import { LockstepError } from '@lockstep/model';
import { readSecretLines } from '../settings/secret-file.ts';

export interface SecretFlags {
  readonly secret?: string | undefined;
  readonly secretFile?: string | undefined;
}

const FORM = /^lst_[\da-f]{40}$/;

/** Returns the secret to use now. `refused` is one with which a login has just failed. */
export type SecretSource = (refused?: string) => string;

/** Reads the file at each call. During a rotation it may have two lines, in either order. */
function inFile(origin: string, file: string): SecretSource {
  const read = (): string[] => {
    const [first = '', ...rest] = readSecretLines(origin, file).map((line) => line.trim());
    return [checked(`${origin} ${file}`, first), ...rest.filter((line) => FORM.test(line))];
  };
  let secrets = read();
  let avoided: string | undefined;
  return (refused) => {
    avoided = refused ?? avoided;
    try {
      secrets = read();
    } catch {
      // The file may be missing or half written while it is replaced.
    }
    return secrets.find((one) => one !== avoided) ?? secrets[0]!;
  };
}

function fixed(origin: string, text: string): SecretSource {
  const secret = checked(origin, text);
  return () => secret;
}

/** A tenant's secret: from a flag, or else from a variable. Throws INVALID_OPTION. */
export function tenantSecretOf({ secret, secretFile }: SecretFlags): SecretSource | undefined {
  const { LOCKSTEP_SECRET: variable, LOCKSTEP_SECRET_FILE: fileVariable } = process.env;
  if (secret !== undefined && secretFile !== undefined) {
    throw new LockstepError('INVALID_OPTION', '--secret', 'the flag', 'leave out --secret-file');
  }
  if (secret !== undefined) return fixed('--secret', secret);
  if (secretFile !== undefined) return inFile('--secret-file', secretFile);
  if (fileVariable) return inFile('LOCKSTEP_SECRET_FILE', fileVariable);
  return variable ? fixed('LOCKSTEP_SECRET', variable) : undefined;
}

function checked(origin: string, text: string): string {
  if (FORM.test(text.trim())) return text.trim();
  const why = "a tenant's secret is lst_ and 40 hex digits, as `lockstep tenant add` prints it";
  throw new LockstepError('INVALID_OPTION', origin, 'the secret', why);
}
