import type { ByteString } from '@lockstep/model';
import { CommandError } from '../../wire/errors.ts';
import { encodeString, PayloadReader, withFooter } from './payload.ts';

const OPCODE = '\xf5';

/** The payload of FUNCTION DUMP: for each library an opcode and its text. */
export function encodeFunctions(codes: readonly ByteString[]): ByteString {
  return withFooter(codes.map((code) => OPCODE + encodeString(code)).join(''));
}

/** Returns the code of each library in a payload. Throws Redis's errors. */
export function decodeFunctions(
  payload: ByteString,
  spend?: (steps: number) => void,
): ByteString[] {
  const reader = new PayloadReader(payload, spend);
  const codes: ByteString[] = [];
  while (!reader.isAtEnd) {
    if (reader.take(1) !== OPCODE) throw new CommandError('ERR given type is not a function');
    codes.push(reader.string());
  }
  return codes;
}
