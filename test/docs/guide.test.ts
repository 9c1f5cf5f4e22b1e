// @module-tag slow
import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { compilerErrors } from '../support/compiler.ts'
import { manualPages, readPage } from '../support/guide.ts'
import { runProgram } from '../support/program.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const pages = manualPages()
  .filter(isSelfContained)
  .map((path) => ({
    path,
    page: readPage(readFileSync(join(root, path), 'utf8')),
  }))
const runnable = pages.flatMap(({ path, page }) =>
  page.runnable.map((block) => [`${path} line ${block.line}`, block] as const),
)

// A page with an example of the same name shows parts of that program (examples.test.ts), unless it
// declares what its code assumes.
function isSelfContained(path: string): boolean {
  const example = join(root, 'examples', `${basename(path, '.md')}.ts`)
  return !existsSync(example) || readFileSync(join(root, path), 'utf8').includes('<!-- assumes')
}

test('all TypeScript in the manual compiles, and errors are reported with their line', () => {
  const programs = pages.flatMap(({ path, page }) => [
    [fileName(path), page.program] as const,
    ...page.runnable.map((block) => [fileName(path, block.line), block.program] as const),
  ])
  const { program: invalid } = readPage(INVALID_PAGE)
  // One run of the compiler for both: starting it takes longer than compiling all the pages.
  const errors = compilerErrors(new Map([...programs, ['invalid.ts', invalid]]))
  expect(errors).toEqual([expect.stringMatching(/^invalid\.ts\(11,\d+\): error TS2322/)])
})

test('hidden declarations import and define no value, so that a pasted snippet is complete', () => {
  const hidden = manualPages().flatMap((path) => {
    const comments = readFileSync(join(root, path), 'utf8').match(/^<!-- assumes$[^]*?^-->/gm) ?? []
    return comments.flatMap((comment) => comment.split('\n')).map((line) => `${path}: ${line}`)
  })
  expect(hidden.length).toBeGreaterThan(0)
  expect(
    hidden.filter((line) => /\.md: (?:import (?!type )|const |let |function )/.test(line)),
  ).toEqual([])
})

const INVALID_PAGE = `# A page
<!-- assumes
import { defineJob, open, typed } from 'millrace'
-->
\`\`\`ts
const ship = defineJob('ship', { input: typed<{ order: number }>() })
\`\`\`
And then:
\`\`\`ts
const mill = await open()
await mill.enqueue(ship, { order: 'one' })
\`\`\``

test('the guide has programs that run', () => {
  expect(runnable.length).toBeGreaterThan(0)
})

test.each(runnable)(
  '%s runs unchanged, and prints what the page says',
  async (_location, { program, output }) => {
    const { code, out, err } = await runProgram(program)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(out).toBe(output ?? out)
  },
)

test('the programs of a page keep their line numbers and their expected output', () => {
  const markdown = [
    '```ts run',
    'print()',
    '```',
    '',
    '```text',
    '1',
    '2',
    '```',
    '```ts',
    'x',
    '```',
  ]
  const { program, runnable: blocks } = readPage(markdown.join('\n'))
  expect(program.split('\n')[9]).toBe('x')
  expect(blocks).toEqual([{ line: 2, program: '\nprint()\nexport {}\n', output: '1\n2\n' }])
  expect(() => readPage('```ts\nx')).toThrow('the block that starts in line 1 does not end')
})

function fileName(path: string, line?: number): string {
  const name = path.replaceAll(/[^\w]+/g, '-')
  return line === undefined ? `${name}.ts` : `${name}-${line}.ts`
}
