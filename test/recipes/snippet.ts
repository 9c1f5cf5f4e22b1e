import { readFileSync } from 'node:fs'

/** The code of the one block on a page of the guide that contains `text`. Its fence counts too. */
export function snippet(page: string, text: string): string {
  const markdown = readFileSync(new URL(`../../docs/guide/${page}`, import.meta.url), 'utf8')
  const blocks = [...markdown.matchAll(/^```\S.*\n([^]*?)^```$/gm)]
  const found = blocks.filter(([block]) => block.includes(text))
  const code = found.length === 1 ? found[0]?.[1] : undefined
  if (code === undefined) throw new Error(`${found.length} blocks of ${page} contain ${text}`)
  return code
}
