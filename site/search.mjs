// The ranking of the search. VitePress sends these functions to the browser as source text, so they
// cannot use anything outside their own bodies.

/** @type {import('vitepress').DefaultTheme.LocalSearchOptions} */
export const search = {
  detailedView: true,
  miniSearch: {
    options: {
      // A plural finds the singular, and the reverse.
      processTerm: (term) =>
        term
          .toLowerCase()
          .replace(/(?<=...)ies$/, 'y')
          .replace(/(?<=..[^s])s$/, ''),
      tokenize: (text) => text.split(/[^\p{L}\p{N}_]+/u).filter(Boolean),
    },
    searchOptions: {
      combineWith: 'AND',
      fuzzy: (term) => (term.length > 5 ? 0.15 : false),
      boost: { title: 5, titles: 2, text: 1 },
      boostDocument(id, term, stored) {
        const isTop = Array.isArray(stored?.['titles']) && stored['titles'].length === 0
        if (
          /\/(?:adr|contributing)\/|\/(?:architecture|contributing|changelog|contents)\./.test(id)
        )
          return 0.3
        if (/\/guide\/(?:from|coming-from|move-from)/.test(id)) return 0.7
        if (id.includes('/guide/')) return isTop ? 3 : 1.5
        if (!id.includes('/api/')) return 1
        // The symbol that has exactly this name, and the methods that most applications call.
        const isNamed = String(stored?.['title']).toLowerCase() === term
        if (isNamed && (isTop || /\/(?:Mill|Worker|Run|Jobs)\./.test(id))) return 1.5
        return isTop ? 0.5 : 0.2
      },
    },
  },
}
