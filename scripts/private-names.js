// V8 reaches a `#private` member through a keyed lookup, which is slower than a named one. tsc has
// already checked the privacy, so the bundle uses ordinary names. Those are enumerable: never
// spread or serialize an instance of a class that has private fields.
import { createHash } from 'node:crypto';
import { parseAst } from 'vite';

/** @typedef {{ type: string, start: number, end: number, [key: string]: any }} Node */

/**
 * Renames `#name` to `name$` and a suffix for its class, which keeps it apart from a subclass's.
 * Every line keeps its number.
 * @param {string} source
 * @param {string} path of the module in the clone
 */
export function withOrdinaryNames(source, path) {
  if (!source.includes('#')) return source;
  const module = createHash('sha256').update(path).digest('hex').slice(0, 8);
  /** @type {{ node: Node, name: string }[]} */
  const uses = [];
  let classes = 0;

  /** @type {(node: Node, names: ReadonlyMap<string, string>) => void} */
  const visit = (node, names) => {
    if (node.type === 'BinaryExpression' && node.left.type === 'PrivateIdentifier') {
      throw new Error(`\`#${node.left.name} in\` cannot be bundled; use instanceof`);
    }
    if (node.type === 'PrivateIdentifier') uses.push({ node, name: `${names.get(node.name)}` });
    const inScope =
      node.type === 'ClassBody' ? declare(node, names, `${module}${classes++}`) : names;
    for (const child of Object.values(node).flat()) {
      if (typeof child?.type === 'string') visit(child, inScope);
    }
  };
  visit(parseAst(source), new Map());

  let renamed = '';
  let from = 0;
  for (const { node, name } of uses.sort((a, b) => a.node.start - b.node.start)) {
    renamed += source.slice(from, node.start) + name;
    from = node.end;
  }
  return renamed + source.slice(from);
}

/** @type {(body: Node, outer: ReadonlyMap<string, string>, suffix: string) => Map<string, string>} */
function declare({ body }, outer, suffix) {
  const names = new Map(outer);
  for (const { key } of body) {
    if (key?.type === 'PrivateIdentifier') names.set(key.name, `${key.name}$${suffix}`);
  }
  return names;
}
