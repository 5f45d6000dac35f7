import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { repositoryLinks } from '../src/links.js';
import { diagrams, languageTabs, literalText } from '../src/markdown.js';
import { OUTPUT, PAGES } from '../src/paths.js';
import { search } from '../src/search.js';
import { sidebar } from '../src/sidebar.js';

export default defineConfig({
  title: 'Lockstep',
  description: 'Locks with fencing tokens, leader election and shared configuration',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  srcDir: PAGES,
  outDir: OUTPUT,
  metaChunk: true,
  // dead-links.js checks the output instead.
  ignoreDeadLinks: true,
  markdown: {
    // The same anchors work here and in the repository.
    anchor: { slugify: (title) => slug(title) },
    // Shiki has no grammar for HAProxy, and would warn.
    languages: [{ name: 'haproxy', scopeName: 'source.haproxy', patterns: [], repository: {} }],
    attrs: { disable: true },
    config: (md) => md.use(repositoryLinks).use(languageTabs).use(diagrams).use(literalText),
  },
  themeConfig: {
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: 'local', options: search },
    nav: [
      { text: 'Index', link: '/docs/' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
  },
  // The search index is one large file, which loads when the search is opened.
  vite: { build: { chunkSizeWarningLimit: 5000 } },
});
