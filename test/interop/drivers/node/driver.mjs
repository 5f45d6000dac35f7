// The Node.js driver. ../driver.ts describes the protocol. Each file beside it exports `RECIPES`.
import { createInterface } from 'node:readline';

const ms = (variable) => Number(process.env[variable]) || undefined;
export const [LIMIT_MS, SILENT_LIMIT_MS, LEASE_MS] = [
  ms('LIMIT_MS'),
  ms('SILENT_LIMIT_MS'),
  ms('LEASE_MS'),
];

export const steps = (step) => ({ step, resume: step });

const say = (...words) => console.log(words.join(' ').replace(/\s+/g, ' '));

const contenders = new Map();

async function run(id, call, ...args) {
  if (call !== 'open') return contenders.get(id)[call](...args);
  const [file, recipe, addresses, name] = args;
  const { RECIPES } = await import(`./${file}.mjs`);
  const report = (kind, text) => say(id, 'saw', kind, text);
  contenders.set(id, await RECIPES[recipe](addresses, { id, name, report }));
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
