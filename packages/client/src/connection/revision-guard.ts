/** `lockstep bootstrap` and a restore start above this. A cluster that started empty does not. */
const RAISED_REVISION_MIN = 2 ** 32;

/** Notices a cluster that has lost its data, and so issues tokens again. */
export class RevisionGuard {
  #highest = 0;
  #drop: string | undefined;

  /** A linearizable request that is sent now must return at least this revision. */
  get least(): number {
    // Counting past this client's highest revision proves nothing: others may have seen more.
    return Math.max(this.#highest, this.#drop ? RAISED_REVISION_MIN : 0);
  }

  /** Why the reply must not be used. `least` is from before its request was sent. */
  objectionTo(reply: unknown, least: number): string | undefined {
    const revision = (reply as { header?: { revision: number } }).header?.revision;
    if (revision === undefined) return undefined;
    if (revision >= least) {
      this.#highest = Math.max(this.#highest, revision);
      return undefined;
    }
    this.#drop ??= `from ${least} to ${revision}`;
    return (
      `the cluster's revision has gone backwards, ${this.#drop}, so its tokens repeat; ` +
      'restore its data or correct the endpoints, then connect a new client'
    );
  }
}
