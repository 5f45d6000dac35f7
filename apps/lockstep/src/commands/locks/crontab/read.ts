// From a crontab to its jobs, and to all that is wrong with it.
import { realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { scheduleOfOffer } from '@lockstep/controller';
import { expandHome, readTextFile } from '../../../settings/text-file.ts';
import type { Launch } from '../job/job.ts';
import type { RunFlags, Terms } from '../scheduled-command.ts';
import { type Account, accountsOf, launchOf, ownAccount } from './accounts.ts';
import { nameOf, withoutRandom } from './names.ts';
import { type Entry, entryIn, type Remark, refuse, remarkIn, variableIn } from './syntax.ts';

export interface ReadFlags extends RunFlags {
  readonly prefix?: string;
  readonly system?: boolean;
  readonly inheritEnv?: true;
  readonly dryRun?: true;
}

export interface Line {
  readonly number: number;
  readonly name: string;
  readonly user: string;
  readonly command: string;
  readonly input: string;
  readonly terms: Terms;
  readonly schedule: ReturnType<typeof scheduleOfOffer>;
  /** Throws if this machine cannot run the line. */
  launch(): Launch;
}

export interface Crontab {
  readonly lines: Line[];
  /** Each begins with the file and the line's number. With an error, no line may run. */
  readonly errors: string[];
  readonly warnings: string[];
}

interface Found {
  readonly number: number;
  readonly entry: Entry;
  readonly remark: Remark;
  readonly variables: ReadonlyMap<string, string>;
}

/** Runs `read`, and notes its mistake for the line. */
type Check = (number: number, read: () => void, notes?: 'errors' | 'warnings') => void;

const SYSTEM_FILE = /^\/etc\/(crontab$|cron\.d\/)/;
/** cron runs such a file as the user whose name it has. */
const USER_FILE = /^\/var\/spool\/cron\/(?:crontabs\/|tabs\/)?([^/]+)$|^\/etc\/crontabs\/([^/]+)$/;
const IGNORED = new Map([
  ['MAILTO', 'no mail is sent; output goes to this log, and `lockstep jobs` shows failures'],
  ['RANDOM_DELAY', 'no run is delayed; to spread jobs, write a minute like 0~30'],
]);
/** Schedulers for containers, such as supercronic, take a `%` as text. */
const CUT = 'the command ends at its first %, and the rest is its input; for a plain %, write \\%';

function scan(text: string, hasUser: boolean, check: Check): Found[] {
  const found: Found[] = [];
  let variables = new Map<string, string>();
  let remark: Remark | undefined;
  for (const [at, untrimmed] of [...text.split('\n'), ''].entries()) {
    const [number, above] = [at + 1, remark];
    // A backslash protects a space at the end.
    const line = untrimmed.trim() + (/\\( )\s*$/.exec(untrimmed)?.[1] ?? '');
    let isJob = false;
    remark = undefined;
    check(number, () => {
      if (line === '' || line.startsWith('#')) {
        remark = remarkIn(line);
        return;
      }
      const [name, value] = variableIn(line) ?? [];
      isJob = name === undefined;
      if (name === undefined) {
        found.push({ number, entry: entryIn(line, hasUser), remark: above ?? {}, variables });
        return;
      }
      if (name === 'MLS_LEVEL') refuse('no SELinux level can be set; leave those lines to cron');
      if (value && IGNORED.has(name)) check(number, () => refuse(IGNORED.get(name)!), 'warnings');
      variables = new Map(variables).set(name, value!);
    });
    if (above && !isJob) check(at, () => refuse('put this comment directly above its job'));
  }
  return found;
}

function termsOf({ entry: { when }, remark, variables }: Found, name: string, flags: ReadFlags) {
  const { name: _, ...own } = remark;
  const { missed, attempts, backoff, timeLimit } = flags;
  const terms: Terms = { missed, attempts, backoff, timeLimit, ...own };
  if (typeof when === 'number') return { ...terms, every: when };
  // The zones of two machines may differ, and the job would then run at the times of both.
  const timeZone =
    variables.get('CRON_TZ') ||
    flags.timeZone ||
    refuse('it has no zone; write one like CRON_TZ=Europe/Berlin above it, or give --time-zone');
  return { ...terms, cron: withoutRandom(when, name), timeZone };
}

const firstWordOf = ({ command }: Entry): string => /^(\S+)\s+\S/.exec(command)?.[1] ?? '';

/** Where the file is, by its given name and after links. */
function placesOf(path: string): string[] {
  try {
    return [resolve(path), realpathSync(path)];
  } catch {
    return [];
  }
}

/** Throws only if the file cannot be read, or users cannot be looked up within `lookUpMs`. */
export function readCrontab(file: string, flags: ReadFlags, lookUpMs: number = 60_000): Crontab {
  const text = readTextFile('crontab', file);
  const notes = { errors: [] as [number, string][], warnings: [] as [number, string][] };
  const check: Check = (number, read, kind = 'errors') => {
    try {
      read();
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      notes[kind].push([number, `${file}:${number}: ${error.message}`]);
    }
  };
  const places = placesOf(expandHome(file));
  const hasUser = flags.system ?? places.some((place) => SYSTEM_FILE.test(place));
  const owner = places.flatMap((place) => USER_FILE.exec(place)?.slice(1).join('') ?? [])[0];
  const found = scan(text, hasUser, check);
  const words = found.map(({ entry }) => entry.user ?? firstWordOf(entry));
  const accounts = accountsOf([owner ?? '', ...words], lookUpMs);
  const accountOf = (user: string): Account =>
    accounts.get(user) ?? refuse(`this machine has no user '${user}'; add it, or name another`);
  const lines = new Map<string, Line>();

  function add(one: Found): void {
    const { number, entry, remark, variables } = one;
    const word = firstWordOf(entry);
    if (!hasUser && flags.system === undefined && owner === undefined && accounts.has(word)) {
      refuse(`'${word}' is a user; give --system if each line names one, or else --no-system`);
    }
    const ownName = remark.name ?? nameOf(entry);
    const name = (flags.prefix ?? '') + ownName;
    const terms = termsOf(one, ownName, flags);
    const schedule = scheduleOfOffer(terms);
    const twin = lines.get(name)?.number;
    if (twin) refuse(`line ${twin} is also ${name}; name one, as in '# lockstep: name=other'`);
    const user = entry.user ?? owner ?? ownAccount().name;
    const launch = (): Launch => launchOf(entry, accountOf(user), variables, !!flags.inheritEnv);
    const { command, input } = entry;
    lines.set(name, { number, name, user, command, input, terms, schedule, launch });
    if (input !== '') check(number, () => refuse(CUT), 'warnings');
    // A dry run may be made on another machine, or by another user.
    check(number, launch, flags.dryRun ? 'warnings' : 'errors');
  }
  for (const one of found) check(one.number, () => add(one));

  const [errors = [], warnings = []] = [notes.errors, notes.warnings].map((all) =>
    all.sort(([a], [b]) => a - b).map(([, note]) => note),
  );
  // An editor may have emptied the file for a moment.
  if (errors.length === 0 && lines.size === 0) errors.push(`${file}: it has no job`);
  return { lines: [...lines.values()], errors, warnings };
}
