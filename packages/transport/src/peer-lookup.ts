// Resolves the names of peers in a child process.
//
// `dns.lookup` blocks a thread of libuv's pool until the system's resolver gives up, and libuv runs
// only two lookups at a time. So the name of a dead peer would delay the names of live peers, take
// threads from the disk, and hold up the exit. `dns.resolve` needs no thread, but it ignores
// /etc/hosts and search domains.
import { type ChildProcess, fork } from 'node:child_process';
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

/** After this time without an answer, the addresses of the name's last lookup are used. */
const PATIENCE_MS = 500;
/** A child accepts new lookups only for this long, so a fully connected cluster has no child. */
const CHILD_LIFE_MS = 30_000;
/** libuv uses half of its threads for lookups. Each name has at most one lookup under way. */
const CHILD_THREADS = 64;
const NAMES_MAX = 256;
const SCRIPT = new URL('../worker/lookup.js', import.meta.url);

/** The reply of `worker/lookup.js`. */
interface Answer {
  readonly name: string;
  readonly addresses?: LookupAddress[];
  readonly failure?: { readonly code: string | undefined; readonly message: string };
}

/** One child process, and the lookups that it has not answered. */
class Resolver {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<string, (answer: Answer | undefined) => void>();
  isRetired = false;

  constructor() {
    this.#child = fork(SCRIPT, {
      execArgv: process.execArgv.filter((flag) => flag.startsWith('--dns-result-order')),
      env: { ...process.env, UV_THREADPOOL_SIZE: String(CHILD_THREADS) },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    this.#child.on('message', (answer: Answer) => this.#answered(answer.name, answer));
    for (const event of ['error', 'exit']) this.#child.on(event, () => this.#ended());
    this.#child.unref();
    this.#child.channel?.unref();
    setTimeout(() => this.#retire(), CHILD_LIFE_MS).unref();
  }

  /** Undefined if the child has failed. */
  lookUp(name: string): Promise<Answer | undefined> {
    return new Promise((resolve) => {
      this.#waiting.set(name, resolve);
      this.#child.send(name);
    });
  }

  #answered(name: string, answer: Answer | undefined): void {
    this.#waiting.get(name)?.(answer);
    this.#waiting.delete(name);
    if (this.isRetired) this.#retire();
  }

  #retire(): void {
    this.isRetired = true;
    if (this.#waiting.size === 0 && this.#child.connected) this.#child.disconnect();
  }

  #ended(): void {
    this.#retire();
    for (const name of this.#waiting.keys()) this.#answered(name, undefined);
  }
}

let resolver: Resolver | undefined;
const underWay = new Map<string, Promise<LookupAddress[]>>();
const lastKnown = new Map<string, LookupAddress[]>();

async function askChild(name: string): Promise<Answer | undefined> {
  if (resolver === undefined || resolver.isRetired) resolver = new Resolver();
  return resolver.lookUp(name);
}

async function lookUp(name: string): Promise<LookupAddress[]> {
  const answer = await askChild(name).catch(() => undefined);
  // A member that may not start a process still has to find its peers.
  if (answer === undefined) return dns.promises.lookup(name, { all: true });
  if (answer.addresses !== undefined) return answer.addresses;
  throw Object.assign(new Error(answer.failure?.message), { code: answer.failure?.code });
}

async function refresh(name: string): Promise<LookupAddress[]> {
  try {
    const addresses = await lookUp(name);
    if (lastKnown.size < NAMES_MAX || lastKnown.has(name)) lastKnown.set(name, addresses);
    return addresses;
  } catch (error) {
    // Only ENOTFOUND means that the name is gone. Other codes mean that DNS is failing.
    if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') lastKnown.delete(name);
    return lastKnown.get(name) ?? Promise.reject(error);
  } finally {
    underWay.delete(name);
  }
}

/** An outdated address is harmless: the handshake checks cluster and member. */
function addressesOf(name: string): Promise<LookupAddress[]> {
  const fresh = underWay.get(name) ?? refresh(name);
  underWay.set(name, fresh);
  const known = lastKnown.get(name);
  if (known === undefined) return fresh;
  const fallback = new Promise<LookupAddress[]>((resolve) => {
    setTimeout(resolve, PATIENCE_MS, known).unref();
  });
  return Promise.race([fresh, fallback]);
}

/** The `lookup` option of every connection to a peer. */
export const lookupPeer: LookupFunction = (name, options, done) => {
  addressesOf(name).then(
    (all) => (options.all ? done(null, all) : done(null, all[0]!.address, all[0]!.family)),
    (error: Error) => done(error, []),
  );
};
