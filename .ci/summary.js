// Sums up the reports of `.ci/run` or `.ci/all`, and checks what no single part can.
// The last line is "N passed, N failed".
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

const [folder, ...parts] = process.argv.slice(2);
const failures = [];

/** Returns the test files of one part, and notes its failures. */
function readPart(part) {
  const path = join(folder, `${part}.json`);
  const results = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).testResults : [];
  const before = failures.length;
  const files = results.map((file) => {
    const name = `${relative('.', file.name)} (${part})`;
    const tests = file.assertionResults;
    const failed = tests.filter(({ status }) => status === 'failed');
    for (const { fullName, failureMessages } of failed) {
      failures.push(`${name}: ${fullName}\n    ${failureMessages[0]?.slice(0, 600)}`);
    }
    if (file.status === 'failed' && failed.length === 0) failures.push(`${name}: ${file.message}`);
    return { part, name, tests, seconds: (file.endTime - file.startTime) / 1000 };
  });
  const hasPassed = files.length > 0 && existsSync(join(folder, `${part}.passed`));
  if (!hasPassed && failures.length === before) failures.push(`${part}: see its output above`);
  return files;
}

const files = parts.flatMap(readPart);
const tests = files.flatMap(({ part, tests }) => tests.map((test) => ({ ...test, part })));
const passed = tests.filter(({ status }) => status === 'passed');
const skipped = tests.filter(({ status }) => status !== 'passed' && status !== 'failed');

for (const { fullName } of skipped.filter(({ part }) => part.startsWith('quick'))) {
  failures.push(`npm test must skip nothing (see test/support/tags.js), but skipped: ${fullName}`);
}

function printHighest(title, rows) {
  const total = rows.reduce((sum, { seconds }) => sum + seconds, 0);
  console.log(`${title} (${total.toFixed(0)} s in ${rows.length} files):`);
  for (const { name, seconds } of rows.sort((a, b) => b.seconds - a.seconds).slice(0, 30)) {
    console.log(`${seconds.toFixed(0).padStart(5)} s  ${name}`);
  }
}

printHighest('The slowest files, from their first test to their last', files);
// See test/support/processor-time.ts.
const costs = readFileSync(join(folder, 'tally/processor-time'), { encoding: 'utf8', flag: 'a+' });
printHighest(
  'The files that took the most processor time',
  [...costs.matchAll(/^(\S+) (.*)/gm)].map(([, seconds, name]) => ({
    name,
    seconds: Number(seconds),
  })),
);
const starts = readdirSync(join(folder, 'tally'));
const count = (kind) => starts.filter((name) => name.startsWith(`${kind}-`)).length;
console.log(
  `Started ${count('cluster')} clusters, ${count('member')} member processes and ${count('jvm')} JVMs.`,
);
for (const failure of failures) console.log(`FAILED ${failure}`);
console.log(`${skipped.length} skipped`);
console.log(`${passed.length} passed, ${failures.length} failed`);
process.exitCode = failures.length === 0 ? 0 : 1;
