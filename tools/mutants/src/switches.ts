// Bundling, loading and warming up the simulator cost more than most searches. So one bundle holds
// many mutants: a function starts with mutated copies of its body. `globalThis.mutant` selects one.
import { parseAst } from 'vite';
import { applyEdits, locate, type Mutant, type Span } from './mutant.ts';

const contains = (outer: Span, inner: Span): boolean =>
  outer.start <= inner.start && inner.end <= outer.end;

/** The bodies of all functions, with their braces. A function precedes those around it. */
function bodiesIn(node: unknown): Span[] {
  if (typeof node !== 'object' || node === null) return [];
  const { type, body } = node as { type?: string; body?: Span & { type: string } };
  const hasBody = type?.includes('Function') && body?.type === 'BlockStatement';
  return [...Object.values(node).flatMap(bodiesIn), ...(hasBody ? [body] : [])];
}

/** A source file in which mutants can be turned on at run time. */
export class Switches {
  readonly #file: string;
  readonly #text: string;
  readonly #bodies: readonly Span[];

  constructor(file: string, text: string) {
    this.#file = file;
    this.#text = text;
    this.#bodies = bodiesIn(parseAst(text, { lang: 'ts' }));
  }

  /** False if an edit is outside every function's body, as that of a constant or an import is. */
  canHold(mutant: Mutant): boolean {
    return this.#editsOf(mutant).every(({ body }) => body !== undefined);
  }

  textWith(mutants: readonly Mutant[]): string {
    const copies = mutants.flatMap((mutant) => {
      const located = this.#editsOf(mutant);
      return [...new Set(located.map(({ body }) => body!))].map((body) => {
        const edits = located.filter((edit) => contains(body, edit));
        const original = this.#text.slice(body.start, body.end);
        const copy = applyEdits({ ...mutant, edits }, this.#file, original);
        const code = `if (globalThis.mutant === '${mutant.name}') { ${copy} return; }`;
        return { at: body.start + 1, code };
      });
    });
    return copies
      .sort((a, b) => b.at - a.at)
      .reduce((text, { at, code }) => text.slice(0, at) + code + text.slice(at), this.#text);
  }

  #editsOf(mutant: Mutant) {
    const edits = mutant.edits.filter(({ file }) => file === this.#file);
    return edits.map((edit) => {
      const span = locate(mutant, edit, this.#text);
      return { ...edit, ...span, body: this.#bodies.find((body) => contains(body, span)) };
    });
  }
}
