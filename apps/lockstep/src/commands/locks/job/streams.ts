// The standard streams of a command that gets input of its own, or whose output is kept.
import type { ChildProcess, IOType } from 'node:child_process';
import { closeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { libc } from './libc.ts';

const KEPT_BYTES = 4096;
/** A daemon that the command has left behind keeps the pipes open, so their end may never come. */
const LINGER_MS = 100;
/** What a pipe can hold on Linux. The command has written at most this much that is unread. */
const PIPE_BYTES_MAX = 1 << 20;

export class Streams {
  /** For `spawn`, after which `connect` must be called, also if it throws. */
  readonly stdio: (IOType | number)[];
  readonly #input: string | undefined;
  /** This process's end of each pipe, by the command's descriptor. */
  readonly #ends = new Map<number, number>();
  readonly #sources: Readable[] = [];
  #kept = Buffer.alloc(0);
  /** So many bytes are read without waiting for this process's own reader. */
  #hurriedBytes = 0;

  /** Without `input`, the command shares this process's standard input. */
  constructor(input: string | undefined, keepsOutput: boolean) {
    this.#input = input;
    const output = (fd: number): IOType | number => (keepsOutput ? this.#pipe(fd) : 'inherit');
    const stdin = input ? this.#pipe(0) : input === '' ? 'ignore' : 'inherit';
    this.stdio = [stdin, output(1), output(2)];
  }

  /** Node's own "pipes" are sockets, with which `echo >/dev/stderr` fails on Linux. */
  #pipe(fd: number): IOType | number {
    const ends = libc()?.pipe();
    if (ends === undefined) return 'pipe';
    const [theirs, ours] = fd === 0 ? ends : ends.toReversed();
    this.#ends.set(fd, ours!);
    return theirs!;
  }

  connect(child: ChildProcess | undefined): void {
    const [stdin, ...sources] = this.stdio.map((theirs, at) => {
      if (typeof theirs !== 'number') return child?.stdio?.[at];
      closeSync(theirs);
      return new Socket({ fd: this.#ends.get(at)!, readable: at > 0, writable: at === 0 });
    }) as [Writable | null, ...(Readable | null)[]];
    // The command need not read its input.
    stdin?.on('error', () => undefined).end(this.#input, () => stdin.destroy());
    if (sources[0]) this.#passOn(sources[0], process.stdout);
    if (sources[1]) this.#passOn(sources[1], process.stderr);
  }

  /** A slow reader slows the command down. Unlike with `pipe`, a closed one does not block it. */
  #passOn(source: Readable, target: Writable): void {
    this.#sources.push(source.on('error', () => undefined));
    source.on('data', (chunk: Buffer) => {
      this.#kept = Buffer.concat([this.#kept, chunk.subarray(-KEPT_BYTES)]).subarray(-KEPT_BYTES);
      this.#hurriedBytes -= chunk.length;
      if (this.#hurriedBytes < 0) source.pause();
      target.write(chunk, () => source.resume());
    });
  }

  /** The end of what the command has printed, if that is kept. Call it after the command's exit. */
  async output(): Promise<string | undefined> {
    if (this.#sources.length === 0) return undefined;
    this.#hurriedBytes = 2 * PIPE_BYTES_MAX;
    const ends = this.#sources.map((source) => finished(source.resume()));
    // Timers fire before pipes are read.
    await Promise.race([Promise.allSettled(ends), sleep(LINGER_MS).then(() => setImmediate())]);
    // The cut may have split a character.
    return this.#kept.toString().replace(/^\ufffd{1,3}/, '');
  }
}
