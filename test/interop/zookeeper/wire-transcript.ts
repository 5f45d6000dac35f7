import { expect } from 'vitest';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { readMulti } from '../../../packages/adapter-zookeeper/test/frames.ts';
import type { Reply, Step, TapListener, TappedRequest } from './wire-tap.ts';

const NAMES = new Map<number, string>(Object.entries(OpCode).map(([name, code]) => [code, name]));
const EVENTS = ['', 'created', 'deleted', 'changed', 'children changed'];
const FLAGS = ['', ' ephemeral', ' sequential', ' ephemeral sequential'];
const LINES_PER_RECIPE = 60;

/** By name: which requests and events belong to a recipe, and what must be among them. */
export type Recipes = Readonly<Record<string, readonly [about: RegExp, ...marks: RegExp[]]>>;

/** Without the names that clients draw by chance, and a program's own root. */
const plain = (text: string): string =>
  text
    .replaceAll(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}/g, 'UUID')
    .replaceAll(/ \/[a-z]+-[\d-]+\/?/g, ' /');

function stepText({ type, path, flags = 0, watch, version = -1 }: Step): string {
  const details = [FLAGS[flags], watch && ' watch', version !== -1 && ` version ${version}`];
  return `${NAMES.get(type) ?? type} ${path}${details.filter(Boolean).join('')}`.trim();
}

function requestText({ type, steps }: TappedRequest): string {
  const text = plain(steps.map(stepText).join(', '));
  return type === steps[0]?.type ? text : `${NAMES.get(type)} [${text}]`;
}

/** What went over the wire, for people: sessions are A, B, C …, replies tell their error. */
export class WireTranscript implements TapListener {
  readonly #lines: { readonly about: string; readonly text: string }[] = [];
  readonly #sessions: string[] = [];

  asked(request: TappedRequest): void {
    const text = requestText(request);
    this.#say(request.session, text, `→ ${text}`);
  }

  answered(request: TappedRequest, { error, body }: Reply): void {
    const results = request.type === OpCode.Multi && error === 0 ? readMulti(body) : [{ error }];
    const text = results.map((result) => result.error || 'ok').join(', ');
    this.#say(request.session, requestText(request), `← ${text}`);
  }

  told(session: string, type: number, path: string): void {
    const text = plain(`event: ${EVENTS[type]} ${path}`);
    this.#say(session, text, `← ${text}`);
  }

  /** Prints the beginning of each recipe; the test fails when one lacks what makes it that recipe. */
  show(client: string, recipes: Recipes, linesMax = LINES_PER_RECIPE): void {
    for (const [name, [pattern, ...marks]] of Object.entries(recipes)) {
      const title = `${client}: ${name}`;
      const lines = this.#lines.filter(({ about }) => pattern.test(about)).map(({ text }) => text);
      const more = lines.length - linesMax;
      const rest = more > 0 ? [`… and ${more} lines more`] : [];
      console.log([`== ${title}`, ...lines.slice(0, linesMax), ...rest].join('\n'));
      const missing = [/← ok/, ...marks].filter((mark) => !lines.some((line) => mark.test(line)));
      expect.soft(missing, title).toEqual([]);
    }
  }

  #say(session: string, about: string, text: string): void {
    if (!this.#sessions.includes(session)) this.#sessions.push(session);
    const name = (10 + this.#sessions.indexOf(session)).toString(36).toUpperCase();
    this.#lines.push({ about, text: `${name} ${text}` });
  }
}
