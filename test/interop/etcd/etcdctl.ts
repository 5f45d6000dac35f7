import { execFile, execFileSync } from 'node:child_process';
import { ETCDCTL_NEWEST } from '../etcd-targets.ts';
import { comparable, decoded } from './printed.ts';

export const FORMATS = ['simple', 'json', 'fields', 'table', 'protobuf'] as const;
export type Format = (typeof FORMATS)[number];

/** For ten checks at once on a busy machine. */
export const PATIENCE_MS = 600_000;

/** As flags only: many commands set their deadline before they read the environment. */
const TIMEOUTS = ['--dial-timeout=60s', '--command-timeout=60s'];

/** etcdctl itself has no way to print the answer in that format. */
const NO_SUCH_FORMAT =
  /not supported as output format|marshal unsupported|is only for `--write-out/;

/** The newest etcdctl at one server, for lines as `commands.txt` describes them. */
export class Etcdctl {
  /** The commands that a server has carried out, with their `-w`. */
  static readonly succeeded = new Set<string>();

  readonly endpoint: string;
  /** What stands for `<name>` in a line. */
  readonly names: Record<string, string>;
  /** Members that are shown by name where their id is printed. */
  readonly #members = new Map<string, bigint>();

  constructor(endpoint: string, names: Record<string, string> = {}) {
    this.endpoint = endpoint;
    this.names = names;
  }

  /** Asks the JSON gateway, for what not every format prints or no command does. */
  async ask<Answer>(path: string, request: object = {}): Promise<Answer> {
    const answer = await fetch(`http://${this.endpoint}/v3/${path}`, {
      method: 'POST',
      headers: { connection: 'close' },
      body: JSON.stringify(request),
    });
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
    return (await answer.json()) as Answer;
  }

  /** From now on `<n1>` is the id of the member n1, in lines and in what they print. */
  async nameMembers(): Promise<void> {
    for (const { ID, name } of await this.#list('member')) {
      this.#members.set(name, BigInt(ID));
      this.names[name] = BigInt(ID).toString(16);
    }
  }

  /** Runs the commands of a line one after the other. */
  async run(line: string, format: Format): Promise<string> {
    const shown: string[] = [];
    for (const command of line.replaceAll('<format>', format).split(' ; ')) {
      const kind = /^(lease(?= grant)|member(?= add))/.exec(command)?.[0];
      const before = kind === undefined ? [] : await this.#list(kind);
      shown.push(await this.#run(command, format));
      if (kind === undefined) continue;
      const made = (await this.#list(kind)).find(({ ID }) => before.every((old) => old.ID !== ID));
      if (made !== undefined) this.names[kind] = BigInt(made.ID).toString(16);
    }
    return shown.join('\n');
  }

  async #list(kind: string): Promise<Listed[]> {
    const answer = await (kind === 'lease'
      ? this.ask<Lists>('lease/leases')
      : this.ask<Lists>('cluster/member/list', { linearizable: true }));
    return answer.leases ?? answer.members ?? [];
  }

  async #run(line: string, format: Format): Promise<string> {
    const [, command = '', last, input = ''] = /^(.*?)(?: >> (.*?))?(?: << (.*))?$/.exec(line)!;
    const words = command.replace(/<(\w+)>/g, (all, name) => this.names[name] ?? all).split(' ');
    const args = [...words.map((word) => (word === '""' ? '' : word)), '-w', format];
    if (!args.includes('--endpoints')) args.unshift(`--endpoints=${this.endpoint}`);
    const asked = command.replace(/^--user \S+ /, '');
    const isBinary = format === 'protobuf';
    // Of a lease's answer that format has the header only, and so no text to wait for.
    const end = isBinary && asked.startsWith('lease ') ? last && '' : last;
    const { code, stdout, stderr } = await execute([...TIMEOUTS, ...args], input, end);
    const errors = stderr
      .split('\n')
      .filter((error) => /^(Error|Failed|watch was)|healthy/.test(error) && !error.startsWith('{'));
    let text = [isBinary ? decoded(`${asked} `, stdout) : stdout.toString(), ...errors].join('\n');
    if (this.names.file !== undefined) text = text.replace(this.names.file, '<file>');
    // First, since a cluster of ours that one member has founded has the id of that one.
    text = text.replace(/(cluster(?:_?id"? ?: ?"?| +))[0-9a-f]{8,}/gi, '$1<id>');
    for (const [name, id] of this.#members) {
      text = text.replace(new RegExp(`${id}|0*${id.toString(16)}`, 'g'), `<${name}>`);
    }
    const shown = comparable(asked, text, code);
    if (code === 0 || NO_SUCH_FORMAT.test(stderr) || shown.endsWith('<verdict>')) {
      Etcdctl.succeeded.add(`${asked} -w ${format}`);
    }
    return shown;
  }
}

interface Listed {
  readonly ID: string;
  readonly name: string;
}
type Lists = Partial<Record<'leases' | 'members', Listed[]>>;

/** With `last` the command is ended when it has printed that, as it is or in base64; '': anything. */
function execute(
  args: readonly string[],
  input: string,
  last: string | undefined,
): Promise<{ code: number; stdout: Buffer; stderr: string }> {
  return new Promise((resolve, reject) => {
    const child = execFile(
      ETCDCTL_NEWEST!,
      args,
      { encoding: 'buffer', env: { PATH: process.env.PATH } },
      (error, stdout, stderr) =>
        resolve({
          ...{ code: Number(error?.code ?? 0), stderr: stderr.toString() },
          // One that does not end in good order is cut off anywhere.
          stdout:
            last !== undefined && error?.signal ? stdout.subarray(0, endOf(last, stdout)) : stdout,
        }),
    );
    const timer = setTimeout(() => {
      reject(new Error(`etcdctl ${args.join(' ')} has not ended`));
      child.kill('SIGKILL');
    }, PATIENCE_MS);
    child.once('close', () => clearTimeout(timer));
    let printed = Buffer.alloc(0);
    child.stdout!.on('data', (bytes: Buffer) => {
      if (last === undefined || child.killed) return;
      printed = Buffer.concat([printed, Buffer.from(bytes)]);
      if (endOf(last, printed) !== undefined) child.kill('SIGTERM');
    });
    child.stdin!.on('error', () => undefined);
    child.stdin!.write(input.replaceAll('|', '\n'));
    if (last === undefined) child.stdin!.end();
  });
}

function endOf(last: string, printed: Buffer): number | undefined {
  if (last === '') return printed.length;
  let end = 0;
  for (const part of last.split(' … ')) {
    const forms = [part, Buffer.from(part).toString('base64')];
    const text = forms.find((form) => printed.includes(form, end));
    if (text === undefined) return undefined;
    end = printed.indexOf(text, end) + text.length;
  }
  return end;
}

/** A command of etcdctl with the flags of its own, each in all its spellings. */
export interface Command {
  readonly name: string;
  readonly flags: readonly (readonly string[])[];
}

/** The commands below `path`, as etcdctl's help lists them. */
export function listCommands(path: readonly string[] = []): Command[] {
  const help = execFileSync(ETCDCTL_NEWEST!, [...path, '--help'], { encoding: 'utf8' });
  const lists = help.match(/^[\w -]+ commands:?\n( {2}.*\n)+/gim)?.join('') ?? '';
  const below = lists.match(/(?<=^ {2})[a-z-]+/gm);
  if (below !== null) return below.flatMap((name) => listCommands([...path, name]));
  const flags = help.match(/(?<=^ +)(-\w, )?--[a-z-]+/gm) ?? [];
  const own = flags.filter((flag) => !flag.endsWith('--help'));
  return [{ name: path.join(' '), flags: own.map((flag) => flag.split(', ')) }];
}
