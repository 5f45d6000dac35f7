// Finds out which software the other members run now. Their records say what they ran at their last
// hello, and a connection can outlive its process, so neither shows that a member was rolled back.
import { type LinkInfo, type MemberId, utf8Bytes, utf8Text } from '@lockstep/model';
import type { Host, Peers } from '../host.ts';

/** The payload is the caller's incarnation and round. */
const CALL = ':roll-call';
/** The topic ends with the caller's id, and the payload is that of the call. */
const PRESENT = ':present ';

type RollCallHost = Host & Peers & { readonly links: ReadonlyMap<MemberId, LinkInfo> };

/** Why a member cannot be counted for a level. */
export type Absence = 'older' | 'not-connected' | 'no-answer';

interface Call {
  readonly round: number;
  readonly members: readonly MemberId[];
  readonly level: number;
  readonly deadlineMs: number;
  done(absent: ReadonlyMap<MemberId, Absence>): void;
}

export class RollCall {
  readonly #host: RollCallHost;
  /** The newest round that each member has answered. */
  readonly #answered = new Map<MemberId, number>();
  #calls: Call[] = [];
  #round = 0;

  constructor(host: RollCallHost) {
    this.#host = host;
  }

  /** Calls back with the members that have not proved since now that they support `level`. */
  begin(call: Omit<Call, 'round'>): void {
    this.#calls.push({ ...call, round: ++this.#round });
  }

  tick(nowMs: number): void {
    if (this.#calls.length === 0) return;
    for (const call of this.#calls.splice(0)) {
      const absent = this.#absent(call);
      const reasons = [...absent.values()];
      const mayComplete = reasons.length > 0 && reasons.every((reason) => reason === 'no-answer');
      if (mayComplete && nowMs < call.deadlineMs) this.#calls.push(call);
      // Members that only had no time to answer are not to blame.
      else call.done(mayComplete ? absent : without(absent, 'no-answer'));
    }
    // Gossip can be lost, so every tick repeats it.
    const payload = utf8Bytes(`${this.#host.options.incarnation} ${this.#round}`);
    if (this.#calls.length > 0) this.#host.gossip(CALL, payload);
  }

  /** Returns false if the topic is not the roll call's. */
  received(from: MemberId, topic: string, payload: Uint8Array): boolean {
    const { member } = this.#host.settings;
    const { incarnation } = this.#host.options;
    if (topic === CALL) this.#host.gossip(PRESENT + from, payload.slice());
    else if (topic === PRESENT + member) {
      const [caller, round = 0] = utf8Text(payload).split(' ').map(Number);
      const isNew = round > (this.#answered.get(from) ?? 0) && round <= this.#round;
      if (caller === incarnation && isNew) this.#answered.set(from, round);
    }
    return topic === CALL || topic.startsWith(PRESENT);
  }

  /** Ends all calls as if no member had answered. */
  abandon(): void {
    for (const { members, done } of this.#calls.splice(0)) {
      done(new Map(members.map((id) => [id, 'no-answer'])));
    }
  }

  #absent({ members, level, round }: Call): Map<MemberId, Absence> {
    const absent = new Map<MemberId, Absence>();
    for (const id of members) {
      const link = this.#host.links.get(id);
      if (link === undefined) absent.set(id, 'not-connected');
      else if ((link.featureLevel ?? level) < level) absent.set(id, 'older');
      else if ((this.#answered.get(id) ?? 0) < round) absent.set(id, 'no-answer');
    }
    return absent;
  }
}

const without = (absent: Map<MemberId, Absence>, reason: Absence): Map<MemberId, Absence> =>
  new Map([...absent].filter(([, each]) => each !== reason));
