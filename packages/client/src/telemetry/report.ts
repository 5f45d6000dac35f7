import type { Diagnostics } from '../api.ts';
import { clock } from '../async/clock.ts';
import type { LossReason } from '../errors.ts';
import { events } from './events.ts';
import { Spans } from './tracing.ts';

type Subject = Diagnostics['wait'];
export type WaitFailure = 'busy' | 'timeout' | 'cancelled' | 'failed';

export type Reporter = Pick<Report, keyof Report>;

const ignore = (): void => undefined;

/** For a hold that the program has not asked for. */
export const UNREPORTED: Reporter = {
  notGranted: ignore,
  granted: ignore,
  underHold: (work) => work(),
  released: ignore,
  lost: ignore,
};

/**
 * The events and spans of one wait, and of the hold that follows it. It takes no errors or values,
 * so it cannot record their text.
 */
export class Report {
  readonly #subject: Subject;
  readonly #spans = Spans.ofCaller();
  #since = clock.now();
  #token = 0;

  constructor(names: readonly string[], kind: Subject['kind']) {
    this.#subject = { name: names.join(','), kind };
    this.#spans?.start('lockstep.wait', this.#attributes());
    if (events.wait.hasSubscribers) events.wait.publish({ ...this.#subject });
  }

  notGranted(outcome: WaitFailure): void {
    this.#spans?.end({ 'lockstep.outcome': outcome }, outcome === 'failed');
  }

  granted(token: number): void {
    const waited = clock.now() - this.#since;
    this.#since += waited;
    this.#token = token;
    this.#spans?.end({ ...this.#attributes(), 'lockstep.outcome': 'granted' }, false);
    this.#spans?.start('lockstep.hold', this.#attributes());
    if (events.grant.hasSubscribers) events.grant.publish({ ...this.#subject, token, waited });
  }

  underHold<T>(work: () => T): T {
    // A term can last for weeks. As the root of a trace, it would collect every job of that time.
    if (this.#subject.kind === 'election' && !this.#spans?.hasParent) return work();
    return this.#spans ? this.#spans.within(work) : work();
  }

  released(outcome: Diagnostics['release']['outcome']): void {
    this.#spans?.end({ 'lockstep.outcome': outcome }, outcome === 'release-failed');
    if (events.release.hasSubscribers) events.release.publish({ ...this.#hold(), outcome });
  }

  lost(reason: LossReason): void {
    this.#spans?.end({ 'lockstep.outcome': 'lost', 'lockstep.reason': reason }, true);
    events.loss.publish({ ...this.#hold(), reason });
  }

  #hold(): Omit<Diagnostics['loss'], 'reason'> {
    return { ...this.#subject, token: this.#token, held: clock.now() - this.#since };
  }

  #attributes(): Record<string, string> {
    return {
      'lockstep.name': this.#subject.name,
      'lockstep.kind': this.#subject.kind,
      ...(this.#token > 0 && { 'lockstep.token': String(this.#token) }),
    };
  }
}
