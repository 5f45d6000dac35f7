import { LIMITS } from '@lockstep/model';
import { type Request, readRequest } from '../requests/codec.ts';
import { QUEUED_READS_MAX } from '../requests/costs.ts';
import { ErrorCode } from '../wire/errors.ts';
import { FrameAssembler } from '../wire/frame-assembler.ts';
import { JuteError, type JuteReader } from '../wire/jute.ts';
import type { Session } from './session.ts';

/** A session with ephemeral nodes is read this far ahead. */
const HOLDER_READ_AHEAD_BYTES = 4 * 1024 * 1024;
export const SHORT_FRAME_BYTES = 4096;

/** Reads a connection's frames, and pauses its socket while no more requests may be taken. */
export class Input {
  readonly unread: FrameAssembler;
  paused = false;
  heardAtMs = 0;
  hasNewFrames = false;
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
    this.unread = new FrameAssembler(session.server.settings.frameBytesMax);
  }

  hear(): void {
    this.heardAtMs = this.#session.server.settings.clock.monotonicMs();
  }

  /** False if there is no frame to read now. */
  readFrame(): boolean {
    const session = this.#session;
    if (session.logins.answer()) return true;
    if (this.#isBlocked() || (session.phase === 'handshake' && session.answerWord())) return false;
    // A reply follows all earlier events.
    if (session.output.events.writeSome() || session.logins.admitEarly()) return true;
    if (!this.#mayParse()) return true;
    const frame = this.unread.nextReader();
    if (frame === 'incomplete') return false;
    if (frame === 'oversized') {
      session.server.statistics.requestsTooLarge++;
      session.closeAtLimit('zookeeper-request-size');
      return false;
    }
    this.hasNewFrames = true;
    session.client.requests++;
    session.statistics.received++;
    session.server.statistics.received++;
    session.server.statistics.bytesReceived += frame.remaining;
    if (session.phase === 'handshake') session.beginHandshake(frame.rest());
    else this.#accept(frame);
    return true;
  }

  #mayParse(): boolean {
    const { flow } = this.#session;
    if (!flow.mayParse()) return false;
    const { length } = this.unread;
    const bytes = length <= SHORT_FRAME_BYTES ? 0 : this.unread.peek(4)!.readInt32BE();
    return bytes <= SHORT_FRAME_BYTES || bytes > length || flow.mayRun('zookeeper input', bytes);
  }

  #accept(reader: JuteReader): void {
    const session = this.#session;
    const bytes = reader.remaining;
    if (bytes < 8) {
      session.close();
      return;
    }
    const xid = reader.int();
    const type = reader.int();
    const arrivedMs = session.server.settings.clock.monotonicMs();
    const { heldMs, input } = session.client;
    const arrival = input.before(this.unread.length);
    const head = { xid, type, bytes, arrivedMs, heldMs, arrival };
    if (!session.credentials.allows(type)) {
      session.logins.reply(xid, ErrorCode.SessionClosedRequiresAuth);
      return;
    }
    let request: Request;
    try {
      request = readRequest(type, reader, session);
    } catch (error) {
      if (!(error instanceof JuteError)) throw error;
      request = { kind: 'refused', error: ErrorCode.Marshalling };
    }
    session.logins.accept(head, request);
  }

  #isBlocked(): boolean {
    const session = this.#session;
    if (session.phase !== 'open' && session.phase !== 'handshake') return true;
    const { queue, output } = session;
    return (
      (session.isRenewed && session.server.outage.isOn) ||
      output.isCutOff ||
      session.logins.isUnderWay ||
      queue.count >= LIMITS.connectionRequestsInFlightMax ||
      queue.bytes >= LIMITS.connectionBytesInFlightMax ||
      queue.readCost >= QUEUED_READS_MAX ||
      (session.server.isCrowded && !queue.isEmpty) ||
      output.isBehind
    );
  }

  adjustReading(): void {
    const session = this.#session;
    // Keep reading during the handshake: a paused socket does not report a disconnect.
    const isFull = this.unread.length >= LIMITS.connectionBytesInFlightMax;
    const isReadOn = session.phase === 'closing' || (session.phase === 'opening' && !isFull);
    const hasEnough = session.flow.hasEnough(this.unread.length);
    const blocked = (hasEnough || this.#isBlocked()) && !isReadOn && !this.#isListenedTo;
    if (session.isOver || blocked === this.paused) return;
    this.paused = blocked;
    session.client.input.setPaused(blocked);
    this.hear();
    if (blocked && session.server.isCrowded) session.server.statistics.throttleWaits++;
    if (blocked) session.wire.pause();
    else session.wire.resume();
  }

  /** Others may wait for a holder's session to expire, so its silence must be noticed. */
  get #isListenedTo(): boolean {
    const { output } = this.#session;
    if (this.unread.length >= HOLDER_READ_AHEAD_BYTES || output.isBehind) return false;
    return this.#session.hasNodes;
  }
}
