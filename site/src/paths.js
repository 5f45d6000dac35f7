import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const SITE = join(fileURLToPath(import.meta.url), '../..');
export const ROOT = join(SITE, '..');
/** The generator's input: copies of the repository's Markdown, and the generated pages. */
export const PAGES = join(SITE, '.pages');
export const OUTPUT = join(SITE, 'dist');

/**
 * A page has the path of its file in the repository, but a README is its folder's index.
 * @type {(file: string) => string}
 */
export const pageOf = (file) => file.replace(/(^|\/)README\.md$/, '$1index.md');
