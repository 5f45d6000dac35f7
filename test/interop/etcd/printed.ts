import { ResponseHeader } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { RPCS, showMessage } from './messages.ts';

/** What etcdctl has printed, made into text that is the same for any two servers that agree. */

/** The call whose answer `-w protobuf` writes; of a lease's answers it is only the header. */
const CALLS: readonly (readonly [RegExp, string])[] = [
  [/^watch /, 'Watch.Watch'],
  [/^(get|elect|lock) /, 'KV.Range'],
  [/^put /, 'KV.Put'],
  [/^del /, 'KV.DeleteRange'],
  [/^txn /, 'KV.Txn'],
  [/^downgrade /, 'Maintenance.Downgrade'],
  [/^alarm /, 'Maintenance.Alarm'],
  [/^auth status/, 'Auth.AuthStatus'],
  [/^user get .*--detail/, 'Auth.RoleGet'],
  [/^user passwd/, 'Auth.UserChangePassword'],
];

function callOf(line: string): string {
  const known = CALLS.find(([command]) => command.test(line))?.[1];
  const [, noun, verb] = /^(member|user|role) (\S+)/.exec(line) ?? [];
  if (known !== undefined || verb === undefined) return known ?? '';
  const name = `${noun}-${verb}`.replace(/(?:^|-)(.)/g, (_, letter) => letter.toUpperCase());
  return `${noun === 'member' ? 'Cluster' : 'Auth'}.${name}`;
}

/** Prompts of `txn -i`, notes of progress and a user's name are text around the message, in any format. */
const AMID_TEXT =
  /^(compares:.*failure requests[^:]*:\n|progress notify: \d+\n|User: \w+\n\n)(.*?)(?:progress notify)?$/s;

/** What `-w protobuf` has printed: a message, or text where the command knows no formats. */
export function decoded(line: string, bytes: Buffer): string {
  if (/^[ -~\n]*$/.test(bytes.toString('latin1'))) return bytes.toString();
  const [, text, message] = AMID_TEXT.exec(bytes.toString('latin1')) ?? [];
  if (message !== undefined) return text + decoded(line, Buffer.from(message, 'latin1'));
  const rpc = RPCS.get(callOf(line));
  return rpc === undefined
    ? showMessage('etcdserverpb.ResponseHeader', ResponseHeader.decode(bytes))
    : showMessage(rpc.responseType, rpc.rpc.response.decode(bytes) as object);
}

/** Ids, times, addresses, sizes; of a table's lines only what is in them. */
const masked = (text: string): string =>
  text
    .replace(/127\.0\.0\.1:\d+/g, '<address>')
    // Of an answer that etcdctl cannot print it shows Go's insides.
    .replace(/&{{{} \[\] \[\] [^}]*}/g, '&{')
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
  text
    .replace(/<id>/g, '<n>')
    .replace(/(?<!<n)\d[\d.]*( [kMG]?B\b|%)?/g, '<n>')
    .replace(/ {2,}/g, ' ');

/** Figures and verdicts of speed are the machine's; a request that failed still shows. */
const withoutSpeed = (text: string): string =>
  text
    .replace(/^(?:PASS: |FAIL: )?(Throughput|Slowest request|Stddev) .*$/gm, '$1 <judged>')
    .replace(/revision \d+/g, 'revision <n>')
    .replace(/^(PASS\n\[0\]|FAIL\n\[1\])$/m, '<verdict>');

/** `text` of a command that ended with `code`, without what is a server's own. */
export function comparable(command: string, text: string, code: number): string {
  let shown = masked(text);
  if (/^(endpoint (status|hashkv)|snapshot|downgrade)/.test(command)) shown = withoutFigures(shown);
  if (/^member |--cluster/.test(command)) shown = inNoOrder(shown);
  if (command.startsWith('check datascale')) shown = shown.replace(/-?[\d.]+ MB/, '<n> MB');
  // It tells every 30 seconds how far it has come.
  if (command.startsWith('make-mirror')) shown = shown.replace(/^(\d+\n)+(?=\d)/, '');
  shown += `[${code}]`;
  return command.startsWith('check perf') ? withoutSpeed(shown) : shown;
}
