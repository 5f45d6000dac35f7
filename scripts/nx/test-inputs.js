// Finds what a project's tests depend on. Its package.json does not say enough: tests also import
// and read other projects' files by path, and a missing input would let nx replay a stale pass.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { posix } from 'node:path';

/** @typedef {{ root: string, name: string, dependencies: string[] }} Project */

const CODE = /\.[cm]?[jt]sx?$/;
/** A string that starts as a path or a package of ours does, up to its first variable part. */
const REFERENCE =
  /(?<=['"`])(\.\.(?=['"`])|(\.\.?|@lockstep|apps|packages|tools|test|docs|deploy|examples|scripts)\/[\w./-]*)/g;
const COMMENT_LINE = /^\s*(\/\/|\/?\*).*/gm;
/** Where `join('..', 'a')` puts a slash. */
const JOINT = /(?<=\.\.)',\s*'/g;
const EVERYTHING = '**/*';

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
   * @param {string[]} starts the folder of its tests, and the files that every test run loads
   */
  of(project, starts) {
    const inputs = new Set([`${project.root}/**/*`]);
    const reached = new Set([project.name, ...starts]);
    for (const reference of reached) {
      const { input, next } = this.#follow(reference);
      if (input === EVERYTHING) return [EVERYTHING];
      if (input !== undefined && !input.startsWith(`${project.root}/`)) inputs.add(input);
      for (const each of next) reached.add(each);
    }
    return [...inputs].sort();
  }

  /** @type {(reference: string) => { input?: string, next: string[] }} */
  #follow(reference) {
    const isIn = (/** @type {string} */ folder) => `${reference}/`.startsWith(`${folder}/`);
    const named = this.#projects.find(({ name }) => isIn(name));
    if (named !== undefined) return { input: `${named.root}/**/*`, next: named.dependencies };
    const owner = this.#projects.find(({ root }) => isIn(root));
    const path = posix.join(this.#workspace, reference);
    const stats = /\/dist\b/.test(reference)
      ? undefined
      : statSync(path, { throwIfNoEntry: false });
    if (stats?.isFile()) return { input: reference, next: this.#referencesIn(reference) };
    if (owner === undefined) return { input: EVERYTHING, next: [] };
    // A folder, a built file or a computed name: any file of that project may be meant.
    const names = stats === undefined ? [] : readdirSync(path);
    const children = names.filter((name) => !/^(\.|node_modules$|cjs$)/.test(name));
    return { next: [owner.name, ...children.map((name) => posix.join(reference, name))] };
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
