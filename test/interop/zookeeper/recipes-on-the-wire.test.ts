import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { openDoor } from '../../../packages/adapter-zookeeper/test/open-door.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { runProgram } from './program.ts';
import { JAVA_CLIENTS, NEWEST_KAZOO } from './real-zookeeper.ts';
import { type TappedLine, WireTap } from './wire-tap.ts';

const file = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const PROGRAMS = [
  {
    library: 'Curator',
    installed: join(TOOLS, 'zookeeper-java'),
    command: ['java', '-cp', JAVA_CLIENTS, file('./clients/CuratorProgram.java')],
    names: ['lock', 'semaphore', 'latch', 'selector', 'cache', 'services'],
  },
  {
    library: 'kazoo',
    installed: NEWEST_KAZOO,
    command: [NEWEST_KAZOO, file('./recipes.py')],
    names: ['lock', 'election', 't', 'watched', 'barrier', 'queue', 'counter', 'semaphore'],
  },
  {
    library: 'go-zookeeper',
    installed: join(TOOLS, 'go-zookeeper'),
    command: [join(TOOLS, 'go-zookeeper')],
    names: ['lock'],
  },
];
const LINES_PER_RECIPE = 60;

/** Names that clients draw by chance, and the program's own root. */
const plain = (text: string): string =>
  text.replaceAll(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}/g, 'UUID');

/** By the first name below the program's root: each recipe has one of its own. */
function byRecipe(lines: readonly TappedLine[]): Map<string, string[]> {
  const recipes = new Map<string, string[]>();
  for (const { path, text } of lines) {
    const [, root = '', recipe] = /^(\/[a-z]+-\d+)\/([\w-]+)/.exec(path) ?? [];
    if (recipe === undefined) continue;
    const own = recipes.get(recipe) ?? [];
    own.push(plain(text.replace(root, '')));
    recipes.set(recipe, own);
  }
  return recipes;
}

for (const { library, installed, command, names } of PROGRAMS) {
  it.runIf(isLong && (existsSync(installed) || process.env.CI !== undefined))(
    `${library}'s recipes as they go over the wire`,
    async () => {
      const door = await openDoor();
      const { tap, port } = await WireTap.open(Number(door.address.split(':')[1]));
      const args = [...command.slice(1), `127.0.0.1:${port}`, '1'];
      const { code, errors } = await runProgram(command[0]!, args);
      tap.close();
      await door.close();
      expect(code, errors).toBe(0);
      const recipes = byRecipe(tap.lines);
      for (const [recipe, lines] of recipes) {
        const more = lines.length - LINES_PER_RECIPE;
        const rest = more > 0 ? [`… and ${more} lines more`] : [];
        console.log(
          [`== ${library}: ${recipe}`, ...lines.slice(0, LINES_PER_RECIPE), ...rest].join('\n'),
        );
      }
      expect([...recipes.keys()]).toEqual(expect.arrayContaining(names));
    },
    300_000,
  );
}
