// VitePress sends these functions to the browser as text, so they can use nothing outside them.

/** @type {import('vitepress').DefaultTheme.LocalSearchOptions} */
export const search = {
  detailedView: true,
  miniSearch: {
    options: {
      // Each pair of neighbours is a term too, so that a phrase outranks its scattered words.
      tokenize: (text) => {
        const filler = /^(an?|the|is|was|are|i|it|my|do|does|how|what|to|of|in|from|for|with)$/;
        const all = text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
        const words = all.filter((word) => !filler.test(word));
        return [...words, ...words.slice(1).map((word, at) => `${words[at]} ${word}`)];
      },
    },
    searchOptions: {
      prefix: (term) => term.length > 2 && !term.includes(' '),
      weights: { prefix: 0.15, fuzzy: 0.15 },
      fuzzy: (term) => (term.length > 5 && !term.includes(' ') ? 1 : false),
      // Pages for users come before the references, and those before pages for contributors.
      boostDocument: (id) => {
        if (/\/(internals|decisions|tools|test)\/|CHANGELOG/.test(id)) return 0.3;
        // Each library's page has an "Install" section too.
        if (id.endsWith('/install.html#install')) return 2;
        return /\/(guides|operations|client|python)\//.test(id) ? 1 : 0.6;
      },
    },
  },
};
