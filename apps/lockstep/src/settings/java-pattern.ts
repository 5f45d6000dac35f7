// The part of Java's regular expressions that means the same in JavaScript. All else is refused:
// a pattern that matched differently would give a client the name of another.

/** Its message names the construct. */
export class UnsupportedPattern extends Error {}

const literal = (text: string): string =>
  [...text].map((char) => `\\u{${char.codePointAt(0)!.toString(16)}}`).join('');

/** Java's `\s` has only ASCII, and JavaScript's has more. */
const SPACE = ' \\t-\\r';
const CLASS_ITEM = /\\[dDwWs]|\\[^a-zA-Z\d]|[^\\]/gsu;

/** Tried in order. Each row has a construct of Java, and its translation. */
const CONSTRUCTS: readonly (readonly [RegExp, (found: RegExpExecArray) => string])[] = [
  [/^\\Q(.*?)(?:\\E|$)/su, ([, text]) => literal(text!)],
  [/^\\[dDwW]/u, ([text]) => text],
  [/^\\([sS])/u, ([, letter]) => `[${letter === 'S' ? '^' : ''}${SPACE}]`],
  [/^\\([^a-zA-Z\d])/su, ([, char]) => literal(char!)],
  [
    /^\[(\^|(?!\^))((?:\\[dDwWs]|\\[^a-zA-Z\d]|(?!&&)[^\\[\]])+)\]/su,
    ([, negation, items]) => `[${negation}${items!.replace(CLASS_ITEM, classItem)}]`,
  ],
  // The two languages disagree about what a repeated group captures.
  [/^(?:\((?!\?)|\(\?[:=!]|\)(?![*+{])|[.^$|])/u, ([text]) => text],
  [/^(?:[*+?]|\{\d+(?:,\d*)?\})(?!\+)/u, ([text]) => text],
  [/^[^\\[(){*+?]/su, ([char]) => literal(char)],
];

function classItem(item: string): string {
  if (item === '\\s') return SPACE;
  return /^(-|\\[dDwW])$/.test(item) ? item : literal(item.replace(/^\\/, ''));
}

/** `whole`: it must match the entire text, as with Java's `matches`. */
export function javaPattern(source: string, use: 'whole' | 'first' | 'all'): RegExp {
  let translated = '';
  for (let rest = source; rest !== '';) {
    const row = CONSTRUCTS.find(([construct]) => construct.test(rest));
    if (row === undefined) {
      throw new UnsupportedPattern(`the pattern ${source} is not supported from ${rest} on`);
    }
    const found = row[0].exec(rest)!;
    translated += row[1](found);
    rest = rest.slice(found[0].length);
  }
  try {
    const pattern = new RegExp(translated, use === 'all' ? 'gu' : 'u');
    return use === 'whole' ? new RegExp(`^(?:${pattern.source})$`, 'u') : pattern;
  } catch {
    throw new UnsupportedPattern(`the pattern ${source} is not valid`);
  }
}

/** Does what Java's `replaceFirst` or `replaceAll` does with the replacement `to`. */
export function javaReplacement(from: RegExp, to: string): (text: string) => string {
  const groups = new RegExp(`${from.source}|`, 'u').exec('')!.length - 1;
  const parts = [...to.matchAll(/\\(.)|\$(\d+)|./gsu)].flatMap(([whole, escaped, digits]) => {
    if (whole === '$' || whole === '\\') {
      throw new UnsupportedPattern(`the replacement ${to} has a lone ${whole}`);
    }
    if (digits === undefined) return escaped ?? whole;
    // Java takes as many digits as still name a group: with one group, `$12` is `$1` and `2`.
    let length = 1;
    while (length < digits.length && Number(digits.slice(0, length + 1)) <= groups) length++;
    const group = Number(digits.slice(0, length));
    if (group > groups) throw new UnsupportedPattern(`the pattern has no group for $${group}`);
    return [group, digits.slice(length)];
  });
  return (text) =>
    text.replace(from, (...found: (string | undefined)[]) =>
      parts.map((part) => (typeof part === 'number' ? (found[part] ?? '') : part)).join(''),
    );
}
