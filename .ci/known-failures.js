// Compares the failures of one part of `.ci/long` with known-failures.txt, and exits with 0 only if
// they are the same. A part names each of its failures in a line that starts with "FAILED ".
// Usage: node .ci/known-failures.js PART SIZE EXIT-CODE OUTPUT-FILE
import { readFileSync } from 'node:fs';

const [part, size, exitCode, output] = process.argv.slice(2);
const linesOf = (file) => readFileSync(file, 'utf8').split(/\r?\n/);

const known = linesOf(new URL('known-failures.txt', import.meta.url))
  .filter((line) => !/^(#|\s*$)/.test(line))
  .flatMap((line) => {
    const [, itsPart, itsSize = size, name] =
      /^([a-z-]+)(?: \((short|full)\))?: (.+)/.exec(line) ?? [];
    if (name === undefined) throw new Error(`.ci/known-failures.txt: cannot read "${line}"`);
    return itsPart === part && itsSize === size ? [name] : [];
  });
// In a part that has passed, such a line comes from a failure that a test provokes.
const named = linesOf(output).flatMap((line) => /^FAILED (.+)/.exec(line)?.[1] ?? []);
const failed = exitCode === '0' ? [] : [...new Set(named)];

const problems = [
  ...failed.filter((name) => !known.includes(name)).map((name) => `New failure: ${name}`),
  ...known
    .filter((name) => !failed.includes(name))
    .map((name) => `Did not fail. If it is fixed, remove it from .ci/known-failures.txt: ${name}`),
];
// Any other exit code means that the part did not run to its end.
if (exitCode !== '0' && (exitCode !== '1' || failed.length === 0)) {
  problems.push(`The part ended with exit code ${exitCode}; see its output above.`);
}
for (const name of failed.filter((each) => known.includes(each))) {
  console.log(`# Known failure: ${name}`);
}
for (const problem of problems) console.log(`# ${problem}`);
process.exitCode = problems.length === 0 ? 0 : 1;
