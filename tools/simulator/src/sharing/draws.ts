import type { Stream } from '../seed.ts';
import { BYTES, costOf, type Program, type Request, times } from './member.ts';

/** Generates clients of any number, cost, mix, pipeline depth and pause. */
export class Draws {
  readonly #stream: Stream;
  #kinds = 0;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  pick<T>(...choices: T[]): T {
    return this.#stream.pick(choices);
  }

  /** Each order of magnitude is as likely as the next. */
  between(low: number, high: number): number {
    return low * (high / low) ** this.#stream.fraction();
  }

  count(most: number): number {
    return Math.floor(this.between(1, most + 1));
  }

  /** A program that repeats a mix of requests. `dearestMs` is the most that one can cost. */
  program(host: string, only?: Request['type']): Program & { dearestMs: number } {
    const parts = times(this.count(4), () => this.#part(only ?? this.pick('write', 'read')));
    const cycle = parts.flatMap(({ make }) => times(this.count(6), () => make));
    const connections = this.pick(this.count(1000), this.count(10) * 100);
    const manner = this.pick<Program['manner']>('steady', 'steady', 'together', 'reconnecting');
    return {
      host,
      connections,
      manner,
      depth: manner === 'reconnecting' ? 1 : this.pick(1, this.count(5000 / connections)),
      pauseMs: this.pick(0, 0, this.between(1, 1000)),
      request: (number) => cycle[number % cycle.length]!(),
      dearestMs: Math.max(...parts.map(({ dearest }) => costOf(dearest))),
    };
  }

  #part(type: Request['type']): { dearest: Request; make(): Request } {
    const newKind = (): string => `#${this.#kinds++}`;
    const bytes = this.pick(0, 0, this.count(BYTES.length));
    const dearest = { type, kind: newKind(), ms: this.between(0.01, 25), bytes };
    const byArgument = (): Request => ({ ...dearest, ms: dearest.ms * this.between(0.001, 1) });
    const alwaysNew = (): Request => ({ ...dearest, kind: newKind() });
    const same = (): Request => dearest;
    return { dearest, make: this.pick(same, same, byArgument, alwaysNew) };
  }
}
