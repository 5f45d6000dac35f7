// Requests for every path of the JSON gateway, built from the schema of its message.
import { ENUMS, MESSAGES } from '../../../packages/adapter-etcd/src/gen/schema.ts';
import { PATHS, type PathRow } from '../../../packages/adapter-etcd/src/session/gateway/paths.ts';
import { overHttp, type Revisit, type Traffic, toJson } from './traffic.ts';

/** These would make the member connect elsewhere, or lock the generator out. */
const LEFT_OUT = /cluster\/member\/(?!list)|auth\/enable/;
const BLOCKS = /watch|observe|campaign|lock\/lock/;
const DEPTH_MAX = 4;

const base64 = (text: string): string => Buffer.from(text, 'latin1').toString('base64');

export async function sendEtcd(traffic: Traffic): Promise<Revisit> {
  const { draw, size } = traffic;
  let episode = 0;

  function field(name: string, type: string, depth: number): unknown {
    if (type in MESSAGES) return message(type, depth + 1);
    if (type in ENUMS) return draw.mostly<unknown>(Object.values(ENUMS[type]!), draw.integer);
    if (type === 'bool') return draw.oneIn(4);
    if (type.includes('int')) return draw.oneIn(2) ? draw.integer() : draw.pick([0, episode]);
    // Hashing a password takes a tenth of a second.
    if (name === 'password' && !draw.oneIn(20)) return '';
    if (name === 'range_end') return draw.pick(['', base64(`k${episode}.~`)]);
    const text = draw.mostly([`k${episode}.`], draw.text);
    return type === 'bytes' ? base64(text) : text;
  }

  function message(type: string, depth: number): object {
    const rows = depth > DEPTH_MAX ? [] : MESSAGES[type]!;
    const chosen = draw.pick(rows.filter((row) => row[3].includes('o')));
    const fields = rows
      .filter((row) => (row[3].includes('o') ? row === chosen : row === rows[0] || !draw.oneIn(3)))
      .map(([name, , kind, flags]) => {
        const one = (): unknown => field(name, kind, depth);
        return [name, flags.includes('r') ? (depth > 0 ? [one()] : draw.list(one)) : one()];
      });
    return Object.fromEntries(fields);
  }

  const post = (path: string, body: object): Promise<string> =>
    overHttp(traffic, path, {
      method: 'POST',
      path,
      body: toJson(body),
      blocks: BLOCKS.test(path),
    });

  async function sendTwice([path, , stem]: PathRow): Promise<void> {
    const body = message(
      Object.keys(MESSAGES).find((name) => name.endsWith(`.${stem}Request`))!,
      0,
    );
    if (await post(path, body)) await post(path, body);
  }

  const rows = PATHS.filter(([path]) => !LEFT_OUT.test(path));
  // An alarm refuses later writes, and a snapshot is large.
  const last = rows.filter(([path]) => /alarm|snapshot/.test(path));
  const writes = rows.filter(([path]) => /put|txn|grant/.test(path));
  for (episode = 1; episode <= size; episode++) {
    const name = `k${episode}.`;
    await post('/v3/lease/grant', { ID: episode, TTL: 600 });
    await post('/v3/kv/put', { key: base64(name) });
    await post('/v3/auth/role/add', { name });
    await post('/v3/auth/user/add', { name, options: { no_password: true } });
    for (const row of [...writes, ...rows]) {
      const undoes = /delete|revoke/.test(row[0]);
      if (!last.includes(row) && (!undoes || draw.oneIn(3))) await sendTwice(row);
    }
  }
  return async () => {
    for (episode = 1; episode <= size; episode++) for (const row of writes) await sendTwice(row);
    for (const row of last) await sendTwice(row);
  };
}
