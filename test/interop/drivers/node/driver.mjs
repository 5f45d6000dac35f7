// The Node.js driver. ../driver.ts describes the protocol. Each file beside it exports `RECIPES`.
import { createInterface } from 'node:readline';

export const say = (...words) => console.log(words.join(' ').replace(/\s+/g, ' '));

const contenders = new Map();

async function run(id, call, ...args) {
  if (call !== 'open') return contenders.get(id)[call](...args);
  const [file, recipe, ...rest] = args;
  const { RECIPES } = await import(`./${file}.mjs`);
  contenders.set(id, await RECIPES[recipe](...rest));
}

createInterface(process.stdin)
  .on('close', () => process.exit())
  .on('line', (line) => {
    const words = line.split(' ');
    run(...words).then(
      (result) => say(words[0], result === false ? 'no' : 'ok'),
      (error) => say(words[0], 'error', error),
    );
  });
