// Gives a compiled module's `#private` members ordinary names, which V8 reaches faster. Every line
// keeps its number. See docs/decisions/0025-ship-a-bundle.md.
import { createHash } from 'node:crypto';
import { parseAst } from 'vite';

/**
 * @typedef {{ type: string, start: number, end: number, [key: string]: any }} Node
 * @typedef {{ start: number, end: number, text: string }} Replacement
 */

/**
 * @param {string} source
 * @param {string} path of the module in the clone
 */
export function rewrite(source, path) {
  if (!/\bclass\b/.test(source)) return source;
  const module = createHash('sha256').update(path).digest('hex').slice(0, 8);
  /** @type {Replacement[]} */
  const replacements = [];
  let classes = 0;

  /** @type {(node: Node, outer: ReadonlyMap<string, string>) => void} */
  const visit = (node, outer) => {
    const { type, start, end } = node;
    if (type === 'BinaryExpression' && node.left.type === 'PrivateIdentifier') {
      throw new Error(`\`#${node.left.name} in\` cannot be bundled; use instanceof`);
    }
    if (type === 'PrivateIdentifier') {
      replacements.push({ start, end, text: `${outer.get(node.name)}` });
    }
    const names = type === 'ClassBody' ? ordinaryNames(node, outer, module + classes++) : outer;
    for (const key in node) {
      for (const child of Array.isArray(node[key]) ? node[key] : [node[key]]) {
        if (typeof child?.type === 'string') visit(child, names);
      }
    }
  };
  visit(parseAst(source), new Map());

  let result = '';
  let from = 0;
  for (const { start, end, text } of replacements.sort((a, b) => a.start - b.start)) {
    result += source.slice(from, start) + text;
    from = end;
  }
  return result + source.slice(from);
}

/**
 * V8 reaches a `#private` member through a keyed lookup, which is slower than a named one. So
 * `#name` becomes `name$` and a suffix for its class, which keeps it apart from a subclass's.
 * @type {(body: Node, outer: ReadonlyMap<string, string>, suffix: string) => Map<string, string>}
 */
function ordinaryNames({ body }, outer, suffix) {
  const names = new Map(outer);
  for (const { key } of body) {
    if (key?.type === 'PrivateIdentifier') names.set(key.name, `${key.name}$${suffix}`);
  }
  return names;
}
