// Rewrites a compiled module into an equivalent one that V8 runs faster. Every line keeps its
// number. See docs/decisions/0025-ship-a-bundle.md.
import { createHash } from 'node:crypto';
import { parseAst } from 'vite';

/**
 * @typedef {{ type: string, start: number, end: number, [key: string]: any }} Node
 * @typedef {{ start: number, end: number, text: string }} Replacement
 */

/**
 * With these options, and a rewritten module loaded as TypeScript, esbuild assigns a class's fields
 * in its constructor. That saves a call for each object. It also drops fields without a value.
 */
export const ASSIGNED_FIELDS = {
  compilerOptions: { useDefineForClassFields: false, verbatimModuleSyntax: true },
};

/**
 * @param {string} source
 * @param {string} path of the module in the clone
 */
export function rewrite(source, path) {
  if (!/\bclass\b|\binvariant\(/.test(source)) return source;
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
    if (type === 'ExpressionStatement')
      replacements.push(...inlineInvariant(node.expression, source));
    if (type === 'ClassBody') replacements.push(...keepUnassignedFields(node));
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

/**
 * V8 knows nothing about a field that starts as undefined and is then assigned. So only the fields
 * that the constructor does not always assign start that way.
 * @type {(body: Node) => Replacement[]}
 */
function keepUnassignedFields(node) {
  /** @type {Node[]} */
  const members = node.body;
  /** @type {Node[]} */
  const statements = members.find(({ kind }) => kind === 'constructor')?.value.body.body ?? [];
  const assigned = statements
    .map(({ expression }) => expression?.operator === '=' && expression.left)
    .filter((target) => target.object?.type === 'ThisExpression' && !target.computed)
    .map(({ property }) => property.type + property.name);
  return members
    .filter(({ type, value }) => type === 'PropertyDefinition' && value === null)
    .filter((field) => field.static || !assigned.includes(field.key.type + field.key.name))
    .map(({ end }) => ({ start: end - 1, end, text: ' = void 0;' }));
}

/**
 * `invariant(holds, () => text)` becomes `(holds) || invariant(false, text)`. The closure would
 * make its function allocate a context at every call.
 * @type {(call: Node, source: string) => Replacement[]}
 */
function inlineInvariant({ type, callee, arguments: given }, source) {
  if (type !== 'CallExpression' || callee.name !== 'invariant') return [];
  const [holds, message] = given;
  const [start, end] = [holds.end, (message.expression === true ? message.body : message).start];
  if (![', ', ', () => '].includes(source.slice(start, end))) return [];
  return [
    { start: callee.start, end: callee.end, text: '' },
    { start, end, text: ') || invariant(false, ' },
  ];
}
