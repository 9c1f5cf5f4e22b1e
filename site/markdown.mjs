// Makes VitePress read Markdown as GitHub does, and links the types in the API's declarations.
import { slug } from 'github-slugger'
import { base } from './files.mjs'

/** @type {import('vitepress').MarkdownOptions} */
export const markdown = {
  anchor: { slugify: (heading) => slug(heading) },
  // Otherwise `{ signal }` at the end of a line would become an HTML attribute.
  attrs: { disable: true },
  config(md) {
    const { rules } = md.renderer
    const { fence, code_inline: codeSpan } = rules
    if (fence === undefined || codeSpan === undefined) throw new Error('No rules for code.')

    // Vue would evaluate `{{ … }}` in a code span.
    rules.code_inline = (...args) => codeSpan(...args).replace(/^<code(?=.*\{\{)/s, '<code v-pre')

    rules.fence = (tokens, index, ...rest) => {
      const token = tokens[index]
      // Other words after the language, as in `ts run`, are for the tests of the guide.
      const [language = '', role, ...links] = token?.info.trim().split(' ') ?? []
      if (token !== undefined) token.info = language
      const html = fence(tokens, index, ...rest)
      if (role !== 'declaration') return html
      const pages = new Map(links.map((link) => [link.split('=')[0], link.split('=')[1]]))
      // The pattern matches tags and comments too, in order to skip them.
      const linked = html.replaceAll(/<[^>]*>|(?<=>)\s*\/?\*[^<]*|\w+/g, (word) =>
        pages.has(word) ? `<a href="${base}${pages.get(word)}">${word}</a>` : word,
      )
      return `<div class="declaration">${linked}</div>`
    }
  },
}
