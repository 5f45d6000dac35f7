// The lines of script/*.txt:
//
//   PUT kv/a?flags=1 [Header: value] << body   A request. A path without a leading slash is in /v1/.
//   name = GET kv/a                            Keeps the session ID, or else X-Consul-Index, as $name.
//   start GET kv/a?index=$name&wait=60s        Sends a request without waiting for its answer.
//   finish                                     Waits for that answer.
//   pause 500                                  Lets a TTL or a lock-delay pass, in ms.
//   ## Title                                   Begins a section, which numbers its indexes afresh.
//
// `<3*text>` repeats the text, `<3,text>` does so with commas between, and `<hex 00ff>` is bytes.
// `$NAME` is the session's ID in capitals, and `[Header: a & b]` sends the header twice.

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export type Step = { readonly where: string; readonly text: string } & (
  | { readonly kind: 'request'; readonly request: Request; readonly keepAs: string | undefined }
  | { readonly kind: 'start'; readonly request: Request }
  | { readonly kind: 'finish' | 'section' }
  | { readonly kind: 'pause'; readonly ms: number }
);

const REQUEST = /^(?:(\w+) = |(start) )?([A-Z]+) (\S+)((?: \[[^\]]+\])*)(?: << (.*))?$/;

export function readScript(file: string, script: string): Step[] {
  let started = '';
  return script.split('\n').flatMap((text, i): Step[] => {
    const line = { where: `${file}:${i + 1}`, text };
    if (text.startsWith('## ')) return [{ ...line, kind: 'section' }];
    if (text === '' || text.startsWith('#')) return [];
    if (text === 'finish') return [{ ...line, text: started, kind: 'finish' }];
    if (text.startsWith('pause ')) return [{ ...line, kind: 'pause', ms: Number(text.slice(6)) }];
    const [, keepAs, start, method, target = '', fields = '', body = ''] = REQUEST.exec(text) ?? [];
    if (method === undefined) throw new Error(`${line.where}: cannot read '${text}'`);
    const pairs = [...fields.matchAll(/\[([\w-]+): ([^\]]*)\]/g)].map((match) => match.slice(1));
    const path = /^(\/|http:)/i.test(target) ? target : `/v1/${target}`;
    const request = { method, path, headers: Object.fromEntries(pairs), body };
    if (start === undefined) return [{ ...line, kind: 'request', request, keepAs }];
    started = text;
    return [{ ...line, kind: 'start', request }];
  });
}

/** The text with its variables and repetitions filled in, one character for each byte. */
export function expand(text: string, variables: ReadonlyMap<string, string>): string {
  return Buffer.from(text)
    .toString('latin1')
    .replace(/\$(\w+)/g, (_, name: string) => variables.get(name) ?? `unset-${name}`)
    .replace(/<hex ?(\w+)>/g, (_, hex: string) => Buffer.from(hex, 'hex').toString('latin1'))
    .replace(/<(\d+)\*([^<>]*)>/g, (_, count: string, part: string) => part.repeat(Number(count)))
    .replace(/<(\d+),([^<>]*)>/g, (_, count: string, part: string) =>
      Array(Number(count)).fill(part).join(),
    );
}
