import { readdirSync, readFileSync } from 'node:fs'

const root = new URL('../../../', import.meta.url)
const INSTALLED_OR_BUILT = /^(?:\.|node_modules$|dist$|data$)/

export const HANDLER_CODE: RegExp =
  /\.(?:handle|handleMany|deliver|consume)[(<]|@(?:Handle|HandleMany|Deliver)\(|\brun\.\w+[(<]/

/** A TypeScript block of a page or a doc comment, or a whole file. */
export interface Source {
  readonly path: string
  readonly line: number
  readonly code: string
}

/** A path from the root of the repository and, for a page, a text that only one of its blocks has. */
export type Location = readonly [path: string, text?: string]

export function sourcesIn(path: string): readonly Source[] {
  const text = readFileSync(new URL(path, root), 'utf8')
  if (path.startsWith('src/')) return blocksOf(path, text.replaceAll(/^ *\* ?/gm, ''))
  return path.endsWith('.md') ? blocksOf(path, text) : [{ path, line: 1, code: text }]
}

function blocksOf(path: string, text: string): readonly Source[] {
  return [...text.matchAll(/^ *```ts\b.*\n([^]*?)^ *```$/gm)].map(({ index, 1: code = '' }) => ({
    path,
    line: text.slice(0, index).split('\n').length,
    code,
  }))
}

export function findSource([path, text = '']: Location): Source {
  const found = sourcesIn(path).filter(({ code }) => code.includes(text))
  if (found[0] !== undefined && found.length === 1) return found[0]
  throw new Error(`${found.length} blocks of ${path} contain "${text}"`)
}

/** The pages and TypeScript files in a folder, at any depth. */
export function filesIn(folder: string): readonly string[] {
  return readdirSync(new URL(folder, root), { withFileTypes: true })
    .filter(({ name }) => !INSTALLED_OR_BUILT.test(name))
    .flatMap((entry) => {
      const path = `${folder}/${entry.name}`
      if (entry.isDirectory()) return filesIn(path)
      return /\.(?:md|m?ts)$/.test(path) ? [path] : []
    })
}
