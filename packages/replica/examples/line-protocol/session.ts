import type { Socket } from 'node:net';
import type { LockstepError } from '@lockstep/model';
import { NOT_TIMED, type Replica, type RequestMeter } from '@lockstep/replica';
import { acquireCommand, LOCKS, releaseCommand } from './procedures.ts';

const LINE_BYTES_MAX = 4096;
const USAGE = 'ERROR send ACQUIRE name owner ttl-ms, RELEASE name token or HOLDER name';

/** One connection. It answers one request at a time, and reads on only after the reply. */
export class Session {
  readonly #replica: Replica;
  readonly #socket: Socket;
  readonly #meter: RequestMeter | undefined;
  #begun = NOT_TIMED;
  #input = '';
  #isBusy = false;
  #isEnding = false;

  constructor(replica: Replica, socket: Socket, meter?: RequestMeter) {
    this.#replica = replica;
    this.#socket = socket;
    this.#meter = meter;
    socket.allowHalfOpen = true;
    socket.setEncoding('latin1');
    socket.on('data', (text: string) => {
      this.#input += text;
      this.#next();
    });
    socket.on('end', () => this.end());
    socket.on('error', () => socket.destroy());
  }

  /** Answers what has arrived, then closes. */
  end(): void {
    this.#isEnding = true;
    this.#next();
  }

  #next(): void {
    if (this.#isBusy || !this.#socket.writable) return;
    const end = this.#input.indexOf('\n');
    if ((end < 0 ? this.#input.length : end) > LINE_BYTES_MAX) {
      this.#socket.end(`ERROR a line may have ${LINE_BYTES_MAX} bytes\n`, () =>
        this.#socket.destroy(),
      );
    } else if (end >= 0) {
      const line = this.#input.slice(0, end).trim();
      this.#input = this.#input.slice(end + 1);
      this.#isBusy = true;
      this.#socket.pause();
      this.#begun = this.#meter?.begin() ?? NOT_TIMED;
      this.#run(line);
    } else if (this.#isEnding) this.#socket.destroySoon();
    else this.#socket.resume();
  }

  /** Validates before it proposes: a bad request never enters the log. */
  #run(line: string): void {
    const acquire = /^ACQUIRE ([!-~]+) ([!-~]+) ([1-9]\d{0,9})$/.exec(line);
    const release = /^RELEASE ([!-~]+) (\d{1,15})$/.exec(line);
    const holder = /^HOLDER ([!-~]+)$/.exec(line);
    if (acquire) this.#write(acquireCommand(acquire[1]!, acquire[2]!, Number(acquire[3])));
    else if (release) this.#write(releaseCommand(release[1]!, Number(release[2])));
    else if (holder) this.#readHolder(holder[1]!);
    else this.#reply(USAGE);
  }

  #write(command: Uint8Array): void {
    this.#replica.submit(command, {
      applied: (outcome) =>
        this.#reply(outcome.kind === 'done' ? String(outcome.result) : `ERROR ${outcome.reason}`),
      failed: (error) => this.#fail(error),
    });
  }

  /** After the read index, this member has applied every write that was confirmed before. */
  #readHolder(name: string): void {
    this.#replica.readIndex({
      reached: () => {
        const held = this.#replica.state.get(LOCKS, name);
        this.#reply(held === undefined ? 'FREE' : `HELD ${held.value} ${held.token}`);
      },
      failed: (error) => this.#fail(error),
    });
  }

  /** A write whose outcome is unknown may still be applied, so it must not be called failed. */
  #fail(error: LockstepError): void {
    this.#reply(`${error.outcome === 'unknown' ? 'UNKNOWN' : 'ERROR'} ${error.message}`);
  }

  #reply(line: string): void {
    this.#meter?.end(this.#begun);
    this.#socket.write(`${line}\n`, 'latin1', () => {
      this.#isBusy = false;
      this.#next();
    });
  }
}
