/** What a word says, numbers and dates aside; rows of connections come in any order. */
export function shapeOf(text: string): string[] {
  const shape = text
    .replace(/^(Zookeeper version: |zookeeper\.version=).*$/gm, '$1VERSION')
    .replace(/\w{3} \w{3} \d+ [\d:]+ UTC \d{4}/g, 'DATE')
    .replace(/0x[0-9a-f]+/g, 'HEX')
    .replace(/-?\d+(\.\d+)?/g, 'N')
    .split('\n');
  const connections = shape.filter((line) => /^\s*(ip: )?\/N/.test(line)).sort();
  const rows = shape.map((line) => (/^\s*(ip: )?\/N/.test(line) ? connections.shift()! : line));
  // How many moments there are at which something expires is chance.
  return rows.filter((line) => line !== 'N expire at DATE:');
}

/** Of lines that pair a key with a value. */
export const keysOf = (text: string): string[] =>
  text
    .split('\n')
    .map((line) => line.split(/[=\t]/)[0]!)
    .filter((key) => key !== '');
