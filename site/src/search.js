// VitePress sends these functions to the browser as text, so they can use nothing outside them.
// test/interop/site/questions.ts has the searches that a change must keep answering.

/** @type {import('vitepress').DefaultTheme.LocalSearchOptions} */
export const search = {
  detailedView: true,
  miniSearch: {
    options: {
      // "Holding the locks" gives the terms "hold", "lock" and "hold lock". The pair makes a phrase
      // outrank its scattered words.
      tokenize: (text) => {
        const filler =
          /^(an?|the|is|was|are|be|i|it|my|you|your|they|this|that|there|do|does|can|how|what|to|of|in|on|at|as|and|or|from|for|with)$/;
        // The address in a pasted error would match every example.
        const plain = text.toLowerCase().replace(/\d+(\.\d+){3}(:\d+)?/g, ' ');
        const stems = (plain.match(/[\p{L}\p{N}]+/gu) ?? [])
          .filter((word) => !filler.test(word))
          // "i" and "in" are an "ing" that is still being typed.
          .map((word) => word.replace(/(?<=.{4})(ings?|in?|e[ds]?|ly)$|(?<=..[^s])s$/, ''));
        return [...stems, ...stems.slice(1).map((stem, at) => `${stems[at]} ${stem}`)];
      },
    },
    searchOptions: {
      // Adds the manual's word to a newcomer's. Both are written as `tokenize` returns them.
      processTerm: (term) => {
        const synonyms = new Map([
          ['golang', 'go'],
          ['javascript', 'node js'],
          ['nodej', 'node js'],
          ['mutex', 'lock'],
          ['acquir lock', 'take lock'],
          ['node', 'member'],
          ['master', 'leader'],
          ['primary', 'leader'],
          ['quickstart', 'gett start'],
          ['quick start', 'gett start'],
          ['shutdown', 'shut down'],
          ['ssl', 'tls'],
          ['gui', 'consol'],
          ['ui', 'consol'],
          ['fast', 'performanc'],
          ['speed', 'performanc'],
        ]);
        const synonym = synonyms.get(term);
        return synonym ? [term, synonym] : term;
      },
      boost: { title: 6, text: 2, titles: 1 },
      prefix: (term) => term.length > 2 && !term.includes(' '),
      weights: { prefix: 0.15, fuzzy: 0.15 },
      fuzzy: (term) => (term.length > 5 && !term.includes(' ') ? 1 : false),
      // Task pages come before the references. pages.js leaves out the pages for contributors.
      boostDocument: (id, _term, section) => {
        if (id.includes('CHANGELOG')) return 0.25;
        if (/\/api\/|\/packages\/(?!client|fencing)/.test(id)) return 0.35;
        // Each library's page has an "Install" section too.
        if (id.endsWith('/install.html#install')) return 2;
        // Examples print the same errors that this page explains.
        if (id.includes('/troubleshooting.')) return 1.4;
        const task = /\/(guides|operations|client|python)\/|\/(getting-started|install|concepts)\./;
        // A page's first section says what the whole page is for.
        const isFirst = Array.isArray(section?.titles) && section.titles.length === 0;
        return (task.test(id) ? 1 : 0.6) * (isFirst ? 1.3 : 1);
      },
    },
  },
};
