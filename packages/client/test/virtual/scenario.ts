// Programs that take locks under faults. What they see is checked against the member's own keys.
import assert from 'node:assert/strict';
import type { Random } from '../../../../test/chaos/random.ts';
import { connectThrough } from '../../src/client.ts';
import { type Client, ClientError, type Hold, type LockLostError } from '../../src/index.ts';
import { VirtualMember } from './member.ts';
import type { VirtualTime } from './time.ts';

const NAMES = ['a', 'a/7', 'b'];
const [TTL_MS, GRACE_MS, FAULTS_MS, PERMITS] = [9000, 700, 25_000, 2];

type Kind = 'work' | 'term' | 'manual';

interface Program {
  readonly client: Client;
  /** Its network loses and delays messages. */
  readonly isFaulty: boolean;
  closedAt?: number;
}

function lossOf(hold: Hold) {
  try {
    return void hold.assertHeld();
  } catch (error) {
    return (error as LockLostError).reason;
  }
}

export class Scenario {
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #member: VirtualMember;
  /** What programs saw, as `KIND STOPPING SIGNAL LOSS`, and how their calls ended. */
  readonly #seen: Set<string>;
  readonly #forced = new Set<number>();
  readonly #asked = new Map<number, number>();
  readonly #programs: Program[] = [];
  readonly #running: Promise<unknown>[] = [];
  readonly #failures: unknown[] = [];

  constructor(time: VirtualTime, random: Random, seen: Set<string>) {
    this.#time = time;
    this.#random = random;
    this.#seen = seen;
    this.#member = new VirtualMember(time, random.chance(0.75));
  }

  async run() {
    const [time, random] = [this.#time, this.#random];
    const operator = await this.#connect(false);
    const blocks = random.chance(0.4);
    for (const isFaulty of [false, true, true]) await this.#start(isFaulty);
    while (time.now < FAULTS_MS) {
      await time.sleep(random.between(1, 1200));
      const name = random.pick(NAMES);
      const [fault, victim] = [random.below(10), this.#member.queue(name)[random.below(2)]];
      if (fault < 2 && victim) this.#force(victim);
      else if (fault < 6) {
        const at = time.now;
        const leader = await operator.requestStepDown(name);
        if (leader && !this.#asked.has(leader.token)) this.#asked.set(leader.token, at);
      } else if (fault < 8) {
        const old = random.pick(this.#programs.filter(({ closedAt }) => !closedAt));
        old.closedAt = time.now;
        this.#track(old.client.close());
        await this.#start(old.isFaulty);
      } else if (blocks) time.blockedUntil = time.now + random.pick([100, 3000, 7000, 12_000]);
    }
    await Promise.race([Promise.all(this.#running), time.sleep(200_000).then(() => 'hangs')]).then(
      (end) => assert.notEqual(end, 'hangs', this.#failures[0] as Error),
    );
    if (this.#failures.length > 0) throw this.#failures[0];
    await time.sleep(2 * TTL_MS);
    assert.deepEqual(
      [...NAMES, 'pool'].flatMap((name) => this.#member.queue(name)),
      [],
    );
    assert.deepEqual(
      this.#member.queue('done').filter(({ value }) => value !== '0 left'),
      [],
    );
    await Promise.all(
      [operator, ...this.#programs.map(({ client }) => client)].map((one) => one.close()),
    );
    await time.sleep(500);
    assert.equal(time.referenced.size, 0, 'a timer keeps the process running');
  }

  #track(promise: Promise<unknown>) {
    this.#running.push(promise.catch((error) => this.#failures.push(error)));
  }

  #force(holder: { key: string; token: number }) {
    this.#forced.add(holder.token);
    this.#member.unlock(holder);
  }

  async #connect(isFaulty: boolean) {
    const [time, random] = [this.#time, this.#random];
    let [isConnected, cutUntil] = [false, 0];
    const delay = (direction: string) => {
      if (!isFaulty || !isConnected || time.now > FAULTS_MS) return random.between(1, 5);
      if (random.chance(0.002)) cutUntil = time.now + random.between(3000, 12_000);
      if (time.now < cutUntil) return Infinity;
      if (!random.chance(0.03)) return random.between(1, 5);
      return direction === 'reply' ? Infinity : random.between(500, 9000);
    };
    const client = await connectThrough(() => this.#member.dial(delay), { grace: GRACE_MS });
    // This hold keeps the lease alive, so a key that is left behind never expires.
    await client.lock(`anchor-${time.now}`, { ttl: TTL_MS });
    isConnected = true;
    return client;
  }

  async #start(isFaulty: boolean) {
    const program: Program = { client: await this.#connect(isFaulty), isFaulty };
    this.#programs.push(program);
    const caller = async () => {
      while (this.#time.now < FAULTS_MS && !program.closedAt) {
        await this.#call(program).catch((error) => {
          if (!(error instanceof ClientError)) assert.equal(error, 'cancelled', error);
          if (/UNREACHABLE|UNKNOWN/.test(error.code)) assert(!this.#isCalm(program), error);
          assert.notEqual(error.code, 'REFUSED', error);
        });
        await this.#time.sleep(this.#random.between(1, 200));
      }
    };
    for (let n = 0; n < 3; n++) this.#track(caller());
  }

  #isCalm({ isFaulty }: Program) {
    return !isFaulty && this.#time.blockedUntil === 0;
  }

  #keysOf({ names, token }: Hold) {
    return names.map((name) => this.#member.queue(name).find((one) => one.token === token));
  }

  async #call(program: Program) {
    const [time, random, { client }] = [this.#time, this.#random, program];
    const [name, way, cancel] = [random.pick(NAMES), random.below(8), new AbortController()];
    if (way === 0) {
      // `lead` drops errors after the signal.
      const term = (hold: Hold) =>
        this.#work(program, 'term', hold).catch((e) => this.#failures.push(e));
      return client.lead(name, { ttl: TTL_MS }, term);
    }
    if (random.chance(0.15))
      void time.sleep(random.below(12)).then(() => cancel.abort('cancelled'));
    const wait = random.pick([0, 500, Infinity, Infinity]);
    const options = { ttl: TTL_MS, wait, signal: cancel.signal };
    if (way < 3) {
      const hold = await client.lock(name, options);
      await this.#work(program, 'manual', hold);
      // A lost hold must pass on even without a release.
      if (!lossOf(hold) || random.chance(0.9)) await hold.release();
      return this.#observe(program, 'manual', hold);
    }
    let end: { isValid: boolean; hadKeys: boolean; token: number } | undefined;
    const work = async (hold: Hold) => {
      const value = `${await this.#work(program, 'work', hold)} left`;
      if (random.chance(0.5)) await hold.commit([{ put: `done/${hold.token}`, value }]);
      const key = this.#keysOf(hold).at(-1);
      if (key && random.chance(0.1)) await time.sleep(void this.#force(key) ?? 0.5);
      end = {
        isValid: !hold.signal.aborted,
        hadKeys: this.#keysOf(hold).every(Boolean),
        token: hold.token,
      };
    };
    const names = way === 3 ? [name, random.pick(NAMES)] : [name];
    const running =
      way === 4
        ? client.withSemaphore('pool', PERMITS, options, work)
        : client.withLocks(names, { ...options, shared: way === 5 }, work);
    await running.catch((error) => {
      if (end?.isValid && this.#isCalm(program)) {
        assert(this.#forced.has(end.token), 'good work was refused');
        this.#seen.add('the release found a loss');
      }
      throw error;
    });
    assert(end!.isValid, 'success after the signal');
    // Only an unanswered release can miss a forced one.
    assert(
      end!.hadKeys || (this.#forced.has(end!.token) && !this.#isCalm(program)),
      'success without the lock',
    );
    if (program.closedAt) this.#seen.add('success during a close');
  }

  /** Returns how many items are left. Only `withLock`'s work stops at the signal. */
  async #work(program: Program, kind: Kind, hold: Hold) {
    for (const name of hold.names) {
      const older = this.#member.queue(name).filter(({ token }) => token < hold.token);
      const rivals = older.filter(({ value }) => !hold.shared || !value.startsWith('lockstep/sh'));
      assert(rivals.length < (name === 'pool' ? PERMITS : 1), 'granted out of turn');
    }
    let left = this.#random.pick([0, 0, 0, 1, 1, 2, 3, 8, kind === 'term' ? 50 : 8]);
    for (; left > 0 && !(kind === 'work' ? hold.signal.aborted : lossOf(hold)); left--) {
      await this.#time.sleep(150);
      this.#observe(program, kind, hold);
    }
    return left;
  }

  #observe(program: Program, kind: Kind, hold: Hold) {
    const { now } = this.#time;
    const loss = lossOf(hold);
    const { stopping, signal, token } = hold;
    const fired = `${stopping.aborted ? 'stopping' : '-'} ${signal.aborted ? 'signal' : '-'}`;
    this.#seen.add(`${kind} ${fired} ${loss ?? 'valid'}`);
    if (this.#forced.has(token) || loss === 'released') return;
    const isKept = !loss || hold.expiresIn > 0;
    if (isKept) assert(this.#keysOf(hold).every(Boolean), 'the lock passed on too early');
    if (!this.#isCalm(program)) return;
    assert(loss !== 'removed' && loss !== 'unconfirmed', 'a hold was lost without a cause');
    const askedMs = now - Math.min(program.closedAt ?? now, this.#asked.get(token) ?? now);
    if (askedMs > 100) assert(stopping.aborted, 'the holder was not asked to stop');
    if (askedMs > GRACE_MS + 100 && kind !== 'term') assert(loss, 'the grace did not end');
    if (loss && !(kind === 'manual' && loss === 'step-down'))
      assert(askedMs >= GRACE_MS, 'no grace');
  }
}
