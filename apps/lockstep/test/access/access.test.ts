// @module-tag change

// Each kind of protection against each route. The console and the commands use the same routes.
import { expect, it } from 'vitest';
import { operatedMember } from '../operated-member.ts';
import { ADMIN_TOKEN, PROTECTIONS, protectedMember, type Scene, SECRET } from './protections.ts';
import { type Headers, ROUTES } from './routes.ts';

const JSON_TYPE = { 'content-type': 'application/json' };
const bearer = (secret: string): Headers => ({ authorization: `Bearer ${secret}` });

/** One line for each answer, which begins with its status. */
async function ask(scene: Scene, route: string, headers: Headers): Promise<string[]> {
  const { requests = () => [{}], follow } = ROUTES[route]!;
  if (follow) return [await follow(scene, headers)];
  const [method, path] = route.split(' ');
  const url = `http://${scene.member.address}${path}`;
  const answers: string[] = [];
  for (const request of await requests(scene)) {
    const fields = { protocol: scene.protocol, ...request };
    const response = await (method === 'GET'
      ? fetch(`${url}?${new URLSearchParams(fields)}`, { headers })
      : fetch(url, {
          method,
          headers: { ...headers, ...JSON_TYPE },
          body: JSON.stringify(fields),
        }));
    answers.push(`${response.status} ${await response.text()}`);
  }
  return answers;
}

/** As a program, and as the console. */
async function outsiderLogins({ member, secret }: Scene): Promise<Headers[]> {
  if (secret === undefined) return [{}];
  const init = { method: 'POST', headers: JSON_TYPE, body: JSON.stringify({ token: secret }) };
  const { headers } = await fetch(`http://${member.address}/api/login`, init);
  return [bearer(secret), { cookie: headers.get('set-cookie')!.split(';')[0]! }];
}

const routesWith = (method: string): string[] =>
  Object.keys(ROUTES).filter((route) => route.startsWith(method));

it('has a row for each route', async () => {
  const { routes, address } = await operatedMember();
  // The routes outside /api are named in the answer to an unknown one.
  async function others(method: string): Promise<string[]> {
    const { error } = await (await fetch(`http://${address}/0`, { method })).json();
    return error.match(/\/[a-z]+/g).map((path: string) => `${method} ${path}`);
  }
  const all = routes.map(({ method, path }) => `${method} ${path}`);
  all.push(...(await others('GET')), ...(await others('POST')));
  expect(Object.keys(ROUTES).sort()).toEqual(all.sort());
});

it.each(Object.entries(PROTECTIONS))('no route gets around %s', async (_, protection) => {
  const scene = await protectedMember(protection);
  const { member, protocol, key, prefix, lock, secret } = scene;
  const logins = await outsiderLogins(scene);
  const shows = async (route: string, headers: Headers): Promise<boolean> =>
    (await ask(scene, route, headers)).join().includes(SECRET);
  for (const route of routesWith('GET')) {
    if (ROUTES[route]!.shows)
      expect.soft(await shows(route, bearer(ADMIN_TOKEN)), `${route} as admin`).toBe(true);
    for (const login of logins) expect.soft(await shows(route, login), route).toBe(false);
  }

  const { revision } = member.state;
  for (const route of routesWith('POST')) {
    for (const login of logins) {
      const answers = await ask(scene, route, login);
      const refusal = route === 'POST /api/key' ? /^(40[013]|422)/ : /^40[134]/;
      for (const answer of answers) expect.soft(answer, route).toMatch(refusal);
      expect.soft(answers.join(), route).not.toContain(SECRET);
    }
  }

  const flags = ['--protocol', protocol, '-o', 'json', ...(secret ? ['--secret', secret] : [])];
  const typed = (line: string): Promise<string> =>
    member.run(...line.split(' '), ...flags).then(({ out }) => out, String);
  for (const line of [
    `get ${key}`,
    `get ${prefix} --prefix`,
    `changes ${prefix}`,
    `rollback ${prefix} --to ${scene.revision} --dry-run`,
    `put ${key} other`,
    `inspect ${lock}`,
  ])
    expect.soft(await typed(line), line).not.toMatch(new RegExp(`${SECRET}|process.exit`));
  // A search that matches would give the value away letter by letter.
  expect.soft(await typed(`history ${lock} --holder hunt`)).not.toContain('"token"');
  expect(member.state.revision).toBe(revision);
});
