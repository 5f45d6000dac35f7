import { readFileSync } from 'node:fs';
import { LockstepError } from '@lockstep/model';

/** Reads a file that an option names. Throws INVALID_OPTION with that option. */
export function readNamedFile(option: string, path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw new LockstepError('INVALID_OPTION', option, `'${path}'`, (error as Error).message);
  }
}

/** `key=value` lines as Java reads them; knows which keys nobody asked for. */
export class JavaProperties {
  readonly path: string;
  readonly #values = new Map<string, string>();
  readonly #asked = new Set<string>();

  /** `prefix`: keys are the same with it and without. */
  constructor(path: string, text: string, prefix: string) {
    this.path = path;
    for (const line of text.split(/\r?\n/)) {
      const [, key, value = ''] = /^\s*([^#!\s=:][^=:\s]*)\s*[=:\s]\s*(.*?)\s*$/.exec(line) ?? [];
      if (key === undefined) continue;
      this.#values.set(key.startsWith(prefix) ? key.slice(prefix.length) : key, value);
    }
  }

  text(key: string): string | undefined {
    this.#asked.add(key);
    return this.#values.get(key);
  }

  number(key: string): number | undefined {
    const text = this.text(key);
    if (text === undefined || text === '-1') return undefined;
    const value = Number(text);
    if (/^\w+$/.test(text) && Number.isInteger(value)) return value;
    const place = `${this.path}: ${key}`;
    throw new LockstepError('INVALID_OPTION', place, `'${text}'`, 'accepts a whole number');
  }

  /** Undefined when the key is not there. */
  flag(key: string): boolean | undefined {
    const text = this.text(key);
    return text === undefined ? undefined : /^(true|yes)$/i.test(text);
  }

  keys(): string[] {
    return [...this.#values.keys()];
  }

  keysNotAsked(): string[] {
    return this.keys().filter((key) => !this.#asked.has(key));
  }
}
