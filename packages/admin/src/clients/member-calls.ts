// Questions to all members. They travel as gossip, outside the log, so they need no quorum.
import { type Clock, type MemberId, utf8Bytes, utf8Text } from '@lockstep/model';
import { backgroundSink, memberName, type Replica } from '@lockstep/replica';
import { hasStarted, type MemberRecord } from '@lockstep/state-machine';
import type { MissingMember } from '../api.ts';

/** Both topics end with the id of the call, because gossip replaces a message of the same topic. */
const QUESTION = 'admin question ';
const ANSWER = 'admin answer ';
const WAIT_MS = 2000;
/** For a member that left its last question unanswered. */
const SHORT_WAIT_MS = 300;
/** Further questions from other members are dropped. */
const ANSWERING_MAX = 256;

export interface Answers<A> {
  /** This member's answer comes first. */
  readonly answers: readonly A[];
  readonly missing: MissingMember[];
}

type Answerer = (question: never) => Promise<unknown>;

export class MemberCalls {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #answerers = new Map<string, Answerer>();
  readonly #pending = new Map<string, (from: MemberId, answer: unknown) => void>();
  readonly #silent = new Set<MemberId>();
  #calls = 0;
  #answering = 0;
  readonly close: () => void;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.close = replica.subscribe(
      backgroundSink({
        gossip: (from, topic, payload) => {
          if (!topic.startsWith(QUESTION) && !topic.startsWith(ANSWER)) return;
          // Monitoring must never stop a member. The asker reports this one as missing.
          this.#receive(from, topic, payload).catch(() => {});
        },
      }),
    );
  }

  /** Declares one kind of question, and returns the function that asks it. Both are JSON. */
  declare<Q, A>(
    kind: string,
    answerer: (question: Q) => Promise<A>,
    waitMs = WAIT_MS,
  ): (question: Q) => Promise<Answers<A>> {
    this.#answerers.set(kind, answerer);
    return async (question) => {
      const [others, own] = await Promise.all([
        this.#ask<A>(kind, question, waitMs),
        answerer(question),
      ]);
      return { answers: [own, ...others.answers], missing: others.missing };
    };
  }

  async #ask<A>(kind: string, question: unknown, waitMs: number): Promise<Answers<A>> {
    const replica = this.#replica;
    const { state, member, incarnation } = replica;
    const others = state.members().filter((one) => one.id !== member && hasStarted(one));
    const reasons = new Map(others.map((one) => [one.id, this.#obstacleOf(one)]));
    const awaited = new Set(others.map(({ id }) => id).filter((id) => !reasons.get(id)));
    const answers: A[] = [];
    const call = `${member}-${incarnation}-${++this.#calls}`;
    if (awaited.size > 0) {
      await new Promise<void>((resolve) => {
        const areSilent = (): boolean => [...awaited].every((id) => this.#silent.has(id));
        let isLate = false;
        const finish = (): void => {
          for (const timer of timers) timer.cancel();
          resolve();
        };
        const timers = [
          this.#clock.setTimer(waitMs, finish),
          this.#clock.setTimer(SHORT_WAIT_MS, () => {
            isLate = true;
            if (areSilent()) finish();
          }),
        ];
        this.#pending.set(call, (from, answer) => {
          if (awaited.delete(from)) answers.push(answer as A);
          if (awaited.size === 0 || (isLate && areSilent())) finish();
        });
        replica.gossip(QUESTION + call, utf8Bytes(JSON.stringify([kind, question])));
      });
      this.#pending.delete(call);
    }
    for (const id of awaited) {
      this.#silent.add(id);
      reasons.set(id, 'did not answer');
    }
    const missing = [...reasons].flatMap(([id, reason]) =>
      reason === undefined ? [] : { member: memberName(state, id), reason },
    );
    return { answers, missing };
  }

  #obstacleOf({ id }: MemberRecord): string | undefined {
    const isConnected = this.#replica.status().peers.some((one) => one.id === id && one.connected);
    return isConnected ? undefined : 'is not connected';
  }

  async #receive(from: MemberId, topic: string, payload: Uint8Array): Promise<void> {
    this.#silent.delete(from);
    if (topic.startsWith(ANSWER)) {
      this.#pending.get(topic.slice(ANSWER.length))?.(from, JSON.parse(utf8Text(payload)));
      return;
    }
    const [kind, question] = JSON.parse(utf8Text(payload)) as [string, never];
    const answerer = this.#answerers.get(kind);
    if (answerer === undefined || this.#answering >= ANSWERING_MAX) return;
    this.#answering++;
    try {
      const answer = utf8Bytes(JSON.stringify(await answerer(question)));
      this.#replica.gossip(ANSWER + topic.slice(QUESTION.length), answer);
    } finally {
      this.#answering--;
    }
  }
}
