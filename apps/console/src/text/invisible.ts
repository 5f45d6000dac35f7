// Clients choose names and values. A character that draws nothing, or reverses the text around it,
// could make one lock look like another, so the console shows each as an escape sequence.
import { shownName } from '@lockstep/model/names';

const INVISIBLE = /((?![ \n\t])[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}])/u;
const BYTES = /((?:\\x[0-9a-f]{2})+)/;

export interface TextPart {
  readonly text: string;
  /** Whether `text` stands for an invisible character. */
  readonly escaped: boolean;
}

function escapeOf(character: string): string {
  const digits = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0');
  return character === '\r' ? '\\r' : `U+${digits}`;
}

/** `pattern` has one group, which matches what is escaped. */
const split = (text: string, pattern: RegExp, show: (match: string) => string): TextPart[] =>
  text
    .split(pattern)
    .map((piece, at) => ({ text: at % 2 === 1 ? show(piece) : piece, escaped: at % 2 === 1 }))
    .filter((part) => part.text !== '');

/** A name, or a line with names, in the spelling of the commands and the alarms. */
export const splitName = (name: string): TextPart[] => split(shownName(name), BYTES, String);

/** In a value, `\xNN` is ordinary text. Line feeds and tabs stay as they are. */
export const splitValue = (value: string): TextPart[] => split(value, INVISIBLE, escapeOf);
