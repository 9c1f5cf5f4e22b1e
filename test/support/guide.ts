import { readdirSync } from 'node:fs'

// Their code blocks are declarations from the source, not programs.
const GENERATED = new Set(
  ['dashboard-api', 'errors', 'schema'].map((name) => `docs/reference/${name}.md`),
)

/** The paths of the README, the guide and the reference, from the root of the repository. */
export function manualPages(): readonly string[] {
  const pages = ['docs/guide', 'docs/reference'].flatMap((folder) =>
    readdirSync(new URL(`../../${folder}`, import.meta.url)).map((name) => `${folder}/${name}`),
  )
  return ['README.md', ...pages.filter((path) => !GENERATED.has(path))]
}

/**
 * The TypeScript of a documentation page. A page is one program: its `ts` blocks in order, with the
 * declarations in `<!-- assumes … -->`, which readers do not see. A block marked `ts run` is a
 * program by itself, and a `text` block right after it is its output.
 *
 * Programs keep the line numbers of the page, so a compiler error in line 41 refers to line 41 of
 * the page.
 */
export interface Page {
  readonly program: string
  readonly runnable: readonly RunnableBlock[]
  /** Its `sql` blocks. */
  readonly queries: readonly string[]
}

export interface RunnableBlock {
  /** The line of the page where its code starts. */
  readonly line: number
  readonly program: string
  /** Null if the page shows no output. */
  readonly output: string | null
}

export function readPage(markdown: string): Page {
  const blocks = blocksOf(markdown.split('\n'))
  return {
    program: programOf(blocks.filter(({ info }) => info === 'ts' || info === 'assumes')),
    runnable: blocks.flatMap((block, index) => {
      if (block.info !== 'ts run') return []
      const after = blocks[index + 1]
      const isOutput = after?.info === 'text' && after.line === endOf(block) + 3
      const output = isOutput ? `${after.lines.join('\n')}\n` : null
      return [{ line: block.line, program: programOf([block]), output }]
    }),
    queries: blocks.filter(({ info }) => info === 'sql').map(({ lines }) => lines.join('\n')),
  }
}

interface Block {
  readonly info: string
  /** The number of its first line, from 1. */
  readonly line: number
  readonly lines: readonly string[]
}

function blocksOf(lines: readonly string[]): readonly Block[] {
  const blocks: Block[] = []
  let at = 0
  while (at < lines.length) {
    const opening = parseOpening(lines[at] ?? '')
    at += 1
    if (opening === undefined) continue
    const end = lines.indexOf(opening.end, at)
    if (end === -1) throw new Error(`the block that starts in line ${at} does not end`)
    blocks.push({ info: opening.info, line: at + 1, lines: lines.slice(at, end) })
    at = end + 1
  }
  return blocks
}

function parseOpening(line: string): { readonly info: string; readonly end: string } | undefined {
  if (line === '<!-- assumes') return { info: 'assumes', end: '-->' }
  const fence = /^```(\S.*)$/.exec(line)
  return fence?.[1] === undefined ? undefined : { info: fence[1], end: '```' }
}

function endOf({ line, lines }: Block): number {
  return line + lines.length
}

/** A module even where nothing is imported, so that it may await. */
function programOf(blocks: readonly Block[]): string {
  const program: string[] = []
  for (const { line, lines } of blocks) {
    while (program.length < line - 1) program.push('')
    program.push(...lines)
  }
  return [...program, 'export {}', ''].join('\n')
}
