// A library's README is read in node_modules, where only the files of its tarball exist.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import type { Finding } from './finding.ts';

const LINK = /\]\((?![a-z]+:)([^)#\s]+)(?:#[^)]*)?\)/g;
/** What a README has in place of such a link. */
const REPOSITORY_PATH = /`((?:docs|packages)\/[\w./-]+)`/g;

/** `files` is that field of the library's package.json. */
export function linksOutside(readme: string, files: readonly string[]): string[] {
  const targets = [...readme.matchAll(LINK)].map((match) => match[1]!);
  return targets.filter((target) => !files.includes(posix.normalize(target).split('/')[0]!));
}

export function checkTarballLinks(root: string): Finding[] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  return readdirSync(join(root, 'packages')).flatMap((folder) => {
    const where = `packages/${folder}/README.md`;
    const { files } = JSON.parse(read(`packages/${folder}/package.json`)) as { files: string[] };
    const readme = read(where);
    const outside = linksOutside(readme, files).map(
      (target) => `links to ${target}, which its tarball lacks: name the path, as in \`docs/a.md\``,
    );
    const missing = [...readme.matchAll(REPOSITORY_PATH)]
      .filter((match) => !existsSync(join(root, match[1]!)))
      .map((match) => `names ${match[1]}, which does not exist`);
    return [...outside, ...missing].map((why) => ({ where, why }));
  });
}
