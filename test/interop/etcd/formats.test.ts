import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ResponseHeader } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { ETCD_NEWEST, ETCDCTL_NEWEST, type EtcdTarget, startReference } from '../etcd-targets.ts';
import { RPCS, showMessage } from './messages.ts';

/** What the newest etcdctl prints of us, in each of its formats, is what it prints of etcd. */

const FORMATS = ['simple', 'json', 'fields', 'table', 'protobuf'] as const;
const required = process.env.CI !== undefined;

const commands = readFileSync(new URL('./commands.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .filter((line) => isLong || !line.startsWith('long: '))
  .map((line) => line.replace(/^long: /, ''));

/** Logins take computing that a busy machine may not have. */
const PATIENT = {
  ...process.env,
  ETCDCTL_DIAL_TIMEOUT: '30s',
  ETCDCTL_COMMAND_TIMEOUT: '30s',
};

/** The call whose answer `-w protobuf` writes; of a lease's answers it is only the header. */
const CALLS: readonly (readonly [RegExp, string])[] = [
  [/^watch /, 'Watch.Watch'],
  [/^(get|elect) /, 'KV.Range'],
  [/^put /, 'KV.Put'],
  [/^del /, 'KV.DeleteRange'],
  [/^txn /, 'KV.Txn'],
  [/^downgrade /, 'Maintenance.Downgrade'],
  [/^alarm /, 'Maintenance.Alarm'],
  [/^auth status/, 'Auth.AuthStatus'],
  [/^user passwd/, 'Auth.UserChangePassword'],
];

function callOf(line: string): string {
  const known = CALLS.find(([command]) => command.test(line))?.[1];
  const [, noun, verb] = /^(member|user|role) (\S+)/.exec(line) ?? [];
  if (known !== undefined || verb === undefined) return known ?? '';
  const name = `${noun}-${verb}`.replace(/(?:^|-)(.)/g, (_, letter) => letter.toUpperCase());
  return `${noun === 'member' ? 'Cluster' : 'Auth'}.${name}`;
}

/** Ids, times, addresses, sizes; of a table's lines only what is in them. */
const masked = (text: string): string =>
  text
    .replace(/127\.0\.0\.1:\d+/g, '<address>')
    // `chief/` and the lease of a candidate, in base64.
    .replace(/Y2hpZWYv[\w+/=]+/g, '<candidate>')
    .replace(/\b(\d{10,20}|[0-9a-f]{8,16})\b/g, '<id>')
    .replace(/("?raft_?term"?"? ?: ?"?)\d+/gi, '$1<term>')
    .replace(/[\d.]+[µm]?s\b/g, '<time>')
    .replace(/("ttl" ?: ?)\d+/gi, '$1<left>')
    .replace(/[┌┐└┘├┤┬┴┼─]+/g, '-')
    .replace(/ {2,}/g, ' ');

/** Members stand in the order of their ids, which are random. */
const inNoOrder = (text: string): string =>
  text
    .split(/[^\w<>.:/=-]+/)
    .sort()
    .join(' ');

/** Versions, sizes and positions of the log are each server's own. */
const withoutFigures = (text: string): string =>
  text.replace(/\d[\d.]*( [kMG]?B\b|%)?/g, '<n>').replace(/ {2,}/g, ' ');

class Etcdctl {
  readonly #endpoint: string;
  readonly #names: Record<string, string>;

  constructor(endpoint: string, directory: string) {
    this.#endpoint = endpoint;
    this.#names = { file: join(directory, endpoint) };
  }

  /** Runs the commands of a line one after the other. */
  async run(line: string, format: string): Promise<string> {
    const shown: string[] = [];
    // etcd makes a member's id of its address and the second: one that has just left cannot return.
    const port = `${10 + FORMATS.indexOf(format as (typeof FORMATS)[number])}`;
    const commands = line.replaceAll('<format>', format).replaceAll('<port>', port);
    for (const command of commands.split(' ; ')) {
      shown.push(await this.#run(command, format));
    }
    return shown.join('\n');
  }

  /** To the release before the server's own, and back. */
  async downgrade(format: string): Promise<string> {
    let minor: string | undefined;
    await until(async () => {
      const versions = await (await fetch(`http://${this.#endpoint}/version`)).text();
      minor = /"etcdcluster":"3\.([1-9]\d*)/.exec(versions)?.[1];
      return minor !== undefined;
    }, 60_000);
    const target = `3.${Number(minor) - 1}`;
    const line = `downgrade validate ${target} ; downgrade enable ${target} ; downgrade cancel`;
    return await this.run(line, format);
  }

  async #run(line: string, format: string): Promise<string> {
    const [, command = '', last, input = ''] = /^(.*?)(?: >> (.*?))?(?: << (.*))?$/.exec(line)!;
    const words = command.replace(/<(\w+)>/g, (_, name) => this.#names[name] ?? '').split(' ');
    const args = words.map((word) => (word === '""' ? '' : word));
    const { code, stdout, stderr } = await this.#spawn([...args, '-w', format], input, last);
    const made = /^(?:lease ([0-9a-f]+) granted|Member +([0-9a-f]+) added)/.exec(stdout.toString());
    if (made?.[1] !== undefined) this.#names.lease = made[1];
    if (made?.[2] !== undefined) this.#names.member = made[2];
    const self = /^([0-9a-f]+), started/m.exec(stdout.toString())?.[1];
    if (self !== undefined) this.#names.self = self;
    const asked = line.replace(/^--user \S+ /, '');
    const binary = format === 'protobuf';
    const text = (binary ? decoded(asked, stdout) : stdout.toString()).replace(
      this.#names.file!,
      '<file>',
    );
    const errors = stderr.split('\n').filter((error) => /^Error|healthy/.test(error));
    const shown = masked([text, ...errors].join('\n'));
    if (asked.startsWith('member ')) return `${inNoOrder(shown)}[${code}]`;
    const hasFigures = /^(endpoint (status|hashkv)|snapshot|downgrade)/.test(asked);
    return `${hasFigures ? withoutFigures(shown) : shown}[${code}]`;
  }

  /** With `last` the command is ended when it has printed that, as it is or in base64. */
  #spawn(
    args: readonly string[],
    input: string,
    last: string | undefined,
  ): Promise<{ code: number; stdout: Buffer; stderr: string }> {
    return new Promise((resolve) => {
      const child = execFile(
        ETCDCTL_NEWEST!,
        [`--endpoints=${this.#endpoint}`, ...args],
        { encoding: 'buffer', timeout: 50_000, env: PATIENT },
        (error, stdout, stderr) =>
          resolve({
            ...{ code: Number(error?.code ?? 0), stderr: stderr.toString() },
            // One that does not end in good order is cut off anywhere.
            stdout:
              last !== undefined && error?.signal
                ? stdout.subarray(0, endOf(last, stdout))
                : stdout,
          }),
      );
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
}

function endOf(last: string, printed: Buffer): number | undefined {
  let end = 0;
  for (const part of last.split(' … ')) {
    const forms = [part, Buffer.from(part).toString('base64')];
    const text = forms.find((form) => printed.includes(form, end));
    if (text === undefined) return undefined;
    end = printed.indexOf(text, end) + text.length;
  }
  return end;
}

/** Prompts of `txn -i` and notes of progress are text around the message, in any format. */
const AMID_TEXT =
  /^(compares:.*failure requests[^:]*:\n|progress notify: \d+\n)(.*?)(?:progress notify)?$/s;

/** What `-w protobuf` has printed: a message, or text where the command knows no formats. */
function decoded(line: string, bytes: Buffer): string {
  if (/^[ -~\n]*$/.test(bytes.toString('latin1'))) return bytes.toString();
  const [, text, message] = AMID_TEXT.exec(bytes.toString('latin1')) ?? [];
  if (message !== undefined) return text + decoded(line, Buffer.from(message, 'latin1'));
  const rpc = RPCS.get(callOf(line));
  return rpc === undefined
    ? showMessage('etcdserverpb.ResponseHeader', ResponseHeader.decode(bytes))
    : showMessage(rpc.responseType, rpc.rpc.response.decode(bytes) as object);
}

describe.runIf((ETCD_NEWEST && ETCDCTL_NEWEST) || required)('etcdctl, in each format', () => {
  let reference: EtcdTarget;
  let cluster: Cluster;
  let theirs: Etcdctl;
  let ours: Etcdctl;

  beforeAll(async () => {
    const flags = ['--watch-progress-notify-interval', '200ms'];
    [reference, cluster] = await Promise.all([
      startReference(ETCD_NEWEST, flags),
      Cluster.start(1, flags),
    ]);
    theirs = new Etcdctl(reference.endpoints, cluster.directory);
    ours = new Etcdctl(`127.0.0.1:${cluster.members[0]!.ports.etcd}`, cluster.directory);
  });

  afterAll(async () => {
    await Promise.all([reference?.close(), cluster?.stop()]);
  });

  it.each(commands)('%s', async (line) => {
    for (const format of FORMATS) {
      const [expected, got] = await Promise.all([theirs.run(line, format), ours.run(line, format)]);
      expect(got, `-w ${format}`).toBe(expected);
    }
  });

  // An etcd of its own each time: it changes its version some time after it has answered.
  it.runIf(isLong).each(FORMATS)('downgrade validate, enable, cancel -w %s', async (format) => {
    const fresh = await startReference(ETCD_NEWEST);
    onTestFinished(() => fresh.close());
    const expected = await new Etcdctl(fresh.endpoints, cluster.directory).downgrade(format);
    expect(expected).not.toContain('etcdserver:');
    expect(await ours.downgrade(format)).toBe(expected);
  });
});
