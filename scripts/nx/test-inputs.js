// Finds what a project's tests depend on. Its package.json does not say enough: tests also import
// and read other projects' files by path, and a missing input would let nx replay a stale pass.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { posix } from 'node:path';

/** @typedef {{ root: string, name: string, dependencies: string[] }} Project */

const CODE = /\.[cm]?[jt]sx?$/;
/** A string that starts as a path or a package of ours does, up to its first variable part. */
const REFERENCE =
  /(?<=['"`])(\.\.(?=['"`])|(\.\.?|@lockstep|apps|packages|tools|test|docs|\.changeset|deploy|examples|scripts)\/[\w./-]*)/g;
const COMMENT_LINE = /^\s*(\/\/|\/?\*).*/gm;
/** Where `join('..', 'a')` puts a slash. */
const JOINT = /(?<=\.\.)',\s*'/g;
const GENERATED = /^(\.git|\.nx|\.results|\.bundle-.*|node_modules|dist|cjs)$/;
/** What an import of a package does not read. */
const NOT_SHIPPED = /^test$|\.md$/;
/** A test that names the repository's root reads these only if it names them too. */
const MANUAL = /^(docs|\.changeset)$/;

export class TestInputs {
  #workspace;
  #projects;
  /** @type {Map<string, string[]>} */
  #references = new Map();

  /**
   * @param {string} workspace
   * @param {Project[]} projects
   */
  constructor(workspace, projects) {
    this.#workspace = workspace;
    this.#projects = projects;
  }

  /**
   * Returns files and patterns, relative to the workspace.
   * @param {Project} project
   * @param {string[]} starts its tests, and the files that every test run loads
   */
  of(project, starts) {
    // `test` holds every slow suite, so its quick tests depend only on what they reach.
    const inputs = new Set(project.root === 'test' ? [] : [`${project.root}/**/*`]);
    const reached = new Set([project.name, ...starts]);
    for (const reference of reached) {
      const { found, next } = this.#follow(reference);
      for (const each of found) inputs.add(each);
      for (const each of next) reached.add(each);
    }
    const folders = [...inputs].filter((each) => each.endsWith('/**/*'));
    const isCovered = (/** @type {string} */ input) =>
      folders.some((folder) => folder !== input && input.startsWith(folder.slice(0, -4)));
    return [...inputs].filter((input) => !isCovered(input)).sort();
  }

  /** @type {(reference: string) => { found: string[], next: string[] }} */
  #follow(reference) {
    const isIn = (/** @type {string} */ folder) => `${reference}/`.startsWith(`${folder}/`);
    const named = this.#projects.find(({ name }) => isIn(name));
    if (named?.root === 'test') return { found: [], next: [] };
    if (named !== undefined) {
      return { found: this.#patternsIn(named.root, NOT_SHIPPED), next: named.dependencies };
    }
    const owner = this.#projects.find(({ root }) => isIn(root));
    const owners = owner === undefined ? [] : [owner.name];
    if (/\/dist\b/.test(reference)) return { found: [], next: owners };
    const stats = statSync(posix.join(this.#workspace, reference), { throwIfNoEntry: false });
    if (stats?.isFile()) return { found: [reference], next: this.#referencesIn(reference) };
    // The start of a computed name: any file of its folder may be meant.
    if (stats === undefined) return { found: [], next: [posix.dirname(reference)] };
    const folder = posix.join(reference, '.');
    if (/^\.\.?(\/|$)/.test(folder)) return { found: this.#patternsIn('', MANUAL), next: [] };
    const children = owner === undefined ? [] : this.#entriesIn(folder).map(({ name }) => name);
    // Nothing loads another test.
    const loaded = children.filter((name) => !name.endsWith('.test.ts'));
    const next = [...owners, ...loaded.map((name) => posix.join(folder, name))];
    return { found: [posix.join(folder, '**/*')], next };
  }

  /** @type {(folder: string) => import('node:fs').Dirent[]} */
  #entriesIn(folder) {
    const entries = readdirSync(posix.join(this.#workspace, folder), { withFileTypes: true });
    return entries.filter(({ name }) => !GENERATED.test(name));
  }

  /** @type {(folder: string, except: RegExp) => string[]} */
  #patternsIn(folder, except) {
    return this.#entriesIn(folder)
      .filter(({ name }) => !except.test(name))
      .map((entry) => posix.join(folder, entry.name, entry.isDirectory() ? '**/*' : ''));
  }

  /** @type {(file: string) => string[]} */
  #referencesIn(file) {
    if (!CODE.test(file)) return [];
    let references = this.#references.get(file);
    if (references === undefined) {
      const text = readFileSync(posix.join(this.#workspace, file), 'utf8');
      const found = text.replace(COMMENT_LINE, '').replace(JOINT, '/').match(REFERENCE) ?? [];
      references = found.map((each) => (each[0] === '.' ? posix.join(file, '..', each) : each));
      this.#references.set(file, references);
    }
    return references;
  }
}
