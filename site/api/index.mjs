// Writes the API reference: a page for each symbol, an overview for each entry point, and the sidebar.
import { writeFileSync } from 'node:fs'
import { apiSidebarFile, writePage } from '../files.mjs'
import { frontMatter } from '../pages.mjs'
import { readModel } from './model.mjs'
import { inline, symbolPage } from './symbol-page.mjs'
import { groupByTopic } from './topics.mjs'

/** @import { ApiSymbol, Model } from './model.mjs' */

export async function writeApi() {
  const model = await readModel()
  for (const symbol of model.symbols.values())
    writePage(symbol.page, await symbolPage(symbol, model))

  const index = ['# API reference\n\nThe package has these entry points.']
  const sidebar = model.entryPoints.map(({ name, folder, summary, symbols }) => {
    const purpose = inline(summary, model)
    const groups = groupByTopic(symbols)
    const sections = groups.map((group) => `## ${group.title}\n\n${table(group.symbols, model)}`)
    writePage(`${folder}/index.md`, overview([`# ${name}`, purpose, ...sections]))

    const main = (groups[0]?.symbols ?? []).map((symbol) => linkTo(symbol)).join(', ')
    index.push(`## [${name}](/${folder}/index.md)`, purpose, main)

    // A symbol is in the sidebar once, under the entry point that has its page.
    const [top, ...topics] = groups
      .map(({ title, symbols }) => ({
        text: title,
        collapsed: true,
        items: symbols
          .filter(({ page }) => page.startsWith(`${folder}/`))
          .map(({ name, page }) => ({ text: name, link: `/${page}` })),
      }))
      .filter(({ items }) => items.length > 0)
    return {
      text: name,
      link: `/${folder}/`,
      ...(top && { collapsed: topics.length === 0, items: [...top.items, ...topics] }),
    }
  })
  writePage('api/index.md', overview(index))
  writeFileSync(apiSidebarFile, JSON.stringify(sidebar))
}

/** @param {readonly string[]} blocks */
function overview(blocks) {
  return `${frontMatter({ search: false, prev: false, next: false })}${blocks.join('\n\n')}\n`
}

/**
 * Each symbol with the first sentence of its comment.
 *
 * @param {readonly ApiSymbol[]} symbols
 * @param {Model} model
 */
function table(symbols, model) {
  const rows = symbols.map((symbol) => {
    const comment = symbol.reflection.comment ?? symbol.reflection.signatures?.[0]?.comment
    const [sentence = ''] = inline(comment?.summary ?? [], model, symbol).split(
      /(?<=\.)\s+(?=[A-Z`[])|\n\n/,
    )
    return `| ${linkTo(symbol)} | ${sentence.replaceAll('\n', ' ').replaceAll('|', '\\|')} |`
  })
  return ['| Name | Description |', '| --- | --- |', ...rows].join('\n')
}

/** @param {ApiSymbol} symbol */
function linkTo({ name, page }) {
  return `[\`${name}\`](/${page})`
}
