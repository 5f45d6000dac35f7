import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from './finding.ts';

const COLUMNS_MAX = 100;
const FORBIDDEN_NAMES = /(^|\/)(utils?|helpers?|common|misc|manager)\.tsx?$/;
/** The pure packages, and the parts of an adapter that run at apply. */
const PURE_PACKAGE = /^packages\/(model|raft|state-machine|lua|controller)\/src\//;
const PURE_FOLDER = /^packages\/adapter-[\w-]+\/src\/(state|procedures|values|acl|scripting)\//;
/** Node's modules, except for hashing, which is deterministic. */
const NODE_IMPORT = /(?<!\{ createHash \} )from 'node:/;
const IO = /\b(Promise|async|await|queueMicrotask)\b|\b(performance|console)\./;
/** Clocks, randomness, timers and `process`, which pure code must not use. */
const IMPURE =
  /\b(Date\.now|new Date(?!\(\w)|Math\.random|setTimeout|setInterval|setImmediate|process\.)/;
/** Packages whose code may run at apply, where every member must get the same result. */
const REPLICATED = /^packages\/(model|raft|state-machine|lua|adapter-\w+)\/src\//;
/** The last digit of these functions' results depends on the JavaScript engine. */
const INEXACT = /\bMath\.(a?(sin|cos|tan)h?|atan2|cbrt|exp|expm1|hypot|log|log10|log1p|log2|pow)\b/;
const PRODUCT = /^(apps|packages)\/[\w-]+\/src\//;
/** A feature level as a number. 0 stands for a member that has not started. */
const BARE_LEVEL = /(const \w*LEVEL =|\b(since|level):|[fF]eatureLevel [<>]=?) [1-9]/;
const COMMENT = /^\s*(\*|\/\/|\/\*)/;

/** Tracked TypeScript files, except generated ones. */
export function listSources(root: string): string[] {
  return execFileSync('git', ['ls-files', '*.ts', '*.tsx'], { cwd: root, encoding: 'utf8' })
    .split('\n')
    .filter((path) => path !== '' && !path.includes('/gen/') && !path.endsWith('.d.ts'));
}

/** Checks the file's name, its line lengths, and the globals that code at apply must not use. */
export function checkSource(path: string, text: string): Finding[] {
  const findings: Finding[] = [];
  const lines = text.split('\n');
  if (FORBIDDEN_NAMES.test(path)) findings.push({ where: path, why: 'says nothing by its name' });
  const isPure = PURE_PACKAGE.test(path) || PURE_FOLDER.test(path);
  lines.forEach((line, i) => {
    const where = `${path}:${i + 1}`;
    if (path.includes('/src/') && [...line].length > COLUMNS_MAX) {
      findings.push({ where, why: `over ${COLUMNS_MAX} columns` });
    }
    if (COMMENT.test(line)) return;
    if (isPure && [IMPURE, NODE_IMPORT, IO].some((rule) => rule.test(line))) {
      findings.push({ where, why: 'code that runs at apply takes no clock, randomness or I/O' });
    }
    if (PRODUCT.test(path) && BARE_LEVEL.test(line)) {
      findings.push({ where, why: 'name a feature of packages/model/src/features.ts' });
    }
    if (REPLICATED.test(path) && INEXACT.test(line)) {
      findings.push({ where, why: 'members may run engines that differ in the last digit' });
    }
  });
  return findings;
}

export function checkSources(root: string): Finding[] {
  return listSources(root).flatMap((path) =>
    checkSource(path, readFileSync(join(root, path), 'utf8')),
  );
}
