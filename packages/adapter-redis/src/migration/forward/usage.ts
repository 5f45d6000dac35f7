import { printable } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { resolveCommand } from '../../commands/command-table.ts';
import { administrationRefusal } from '../../session/administration.ts';
import { forbids, isErrorReply } from '../../session/command-checks.ts';
import type { Session } from '../../session/session.ts';
import { forwardingOf, type Use, withUse } from '../../state/forwarding.ts';
import { scriptKeyspace } from '../../state/keyspaces.ts';
import { requestLimits } from '../../state/request-limits.ts';
import type { Request } from '../../wire/codec.ts';
import type { Words } from './mirror.ts';
import { takeStep } from './steps.ts';
import { accepts, OPTION, refusedCalls, refusedPart, titleOf } from './trial.ts';

const TRIED_BYTES_MAX = 4 * 1024 * 1024;
const UNSTORED_MAX = 500;
const WHAT_LENGTH_MAX = 100;

/** Records what forwarded clients do at the old server and could not do at Lockstep. */
export class Usage {
  readonly #replica: Replica;
  /** What Lockstep lacks, by script or by the form of a command. */
  readonly #tried = new Map<string, readonly string[]>();
  #triedBytes = 0;
  readonly #unstored = new Set<string>();
  readonly #failed: (() => void)[] = [];

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Call it for each data command that the old server has accepted. */
  accepted(session: Session, client: string, argv: Words, bytes: number): void {
    const { state } = this.#replica;
    for (const what of this.#lacks(session, argv, bytes)) this.note('lacking', what, client);
    const sha = /^evalsha/i.test(argv[0]!) ? argv[1]?.toLowerCase() : undefined;
    if (sha && state.get(scriptKeyspace, sha) === undefined) this.note('scripts', sha, client);
  }

  note(list: Use['list'], text: string, client: string): void {
    const { state } = this.#replica;
    const record = forwardingOf(state);
    if (record === undefined) return;
    const use = { list, what: printable(text.slice(0, WHAT_LENGTH_MAX)), client };
    const key = `${record.since} ${client} ${use.what}`;
    // Scripts are no risk, so they leave room for what is one.
    const room = list === 'scripts' ? UNSTORED_MAX / 2 : UNSTORED_MAX;
    if (this.#unstored.has(key) || this.#unstored.size >= room) return;
    if (withUse(state, record, use) === undefined) return;
    this.#unstored.add(key);
    const store = (): void =>
      void takeStep(this.#replica, { kind: 'use', since: record.since, use }).then(
        () => this.#unstored.delete(key),
        () => this.#failed.push(store),
      );
    store();
  }

  retry(): void {
    for (const store of this.#failed.splice(0)) store();
  }

  #lacks(session: Session, argv: Words, bytes: number): readonly string[] {
    const { state } = this.#replica;
    const spec = resolveCommand(argv, state.featureLevel);
    if (isErrorReply(spec)) {
      return [spec.text.startsWith('ERR unknown') ? titleOf(argv) : refusedPart(state, argv)];
    }
    const { bytes: bytesMax } = requestLimits(state);
    if (bytes > bytesMax) return [`${titleOf(argv)} of more than ${bytesMax / 2 ** 20} MiB`];
    const request = { argv: () => argv } as Request;
    if (forbids(session, spec, request) ?? administrationRefusal(session, spec, request)) {
      return [`${titleOf(argv)} as the user ${session.user}`];
    }
    const { name } = spec;
    if (/^acl\|(set|del)user/.test(name)) return [`the change of users by ${titleOf(argv)}`];
    if (name === 'acl|load' || name === 'acl|save') return [titleOf(argv)];
    if (spec.run === undefined || /^(evalsha|fcall|acl)/.test(name)) return [];
    if (name.startsWith('eval') || name === 'script|load') {
      const code = argv[name === 'script|load' ? 2 : 1]!;
      return this.#once(` ${code}`, () =>
        accepts(state, ['SCRIPT', 'LOAD', code])
          ? refusedCalls(code)
          : ['a script that it cannot compile'],
      );
    }
    const form = name === 'config|set' ? argv : argv.map((word) => (OPTION.test(word) ? word : ''));
    return this.#once(name + form.join(), () =>
      accepts(state, argv) ? [] : [refusedPart(state, argv)],
    );
  }

  #once(key: string, tryOut: () => readonly string[]): readonly string[] {
    const known = this.#tried.get(key);
    if (known !== undefined) return known;
    if (this.#triedBytes > TRIED_BYTES_MAX) {
      this.#tried.clear();
      this.#triedBytes = 0;
    }
    const lacks = tryOut();
    this.#tried.set(key, lacks);
    this.#triedBytes += key.length + 100;
    return lacks;
  }
}
