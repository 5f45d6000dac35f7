// Clients choose names and values. A character that draws nothing, or reverses the text around it,
// could make one lock look like another, so the console shows each as an escape sequence.

const INVISIBLE = /((?! )[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}])/u;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

export interface TextPart {
  readonly text: string;
  /** Whether `text` stands for an invisible character. */
  readonly escaped: boolean;
}

function escapeOf(character: string): string {
  const digits = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0');
  return SHORT_ESCAPES[character] ?? `U+${digits}`;
}

/** With `multiline`, line feeds and tabs stay as they are. */
export function splitInvisible(text: string, multiline = false): TextPart[] {
  const parts: TextPart[] = [];
  text.split(INVISIBLE).forEach((piece, index) => {
    const last = parts.at(-1);
    if (index % 2 === 1 && !(multiline && (piece === '\n' || piece === '\t'))) {
      parts.push({ text: escapeOf(piece), escaped: true });
    } else if (last?.escaped === false) {
      parts[parts.length - 1] = { text: last.text + piece, escaped: false };
    } else if (piece !== '') parts.push({ text: piece, escaped: false });
  });
  return parts;
}

/** For attributes and titles, which cannot set escapes apart by style. */
export const visibleText = (text: string): string =>
  splitInvisible(text)
    .map((part) => (part.escaped ? `⟨${part.text}⟩` : part.text))
    .join('');
