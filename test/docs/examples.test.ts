import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { runProgram, runProgramProcess } from '../support/program.ts'
import { findSource } from './crashes/sources.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const examples = readdirSync(join(root, 'examples')).filter((name) => name.endsWith('.ts'))

test.each(examples)(
  'examples/%s runs unchanged on the built package',
  { tags: ['slow'] },
  async (name) => {
    const { code, out, err } = await runProgram(read(join('examples', name)))
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(out).toContain('completed')
  },
)

test('the program in the README ends by itself in its own process', { tags: ['slow'] }, () => {
  const { code, out, err } = runProgramProcess('examples/hello.ts')
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toContain('completed')
})

test('the program in the README is examples/hello.ts', () => {
  expect(read('README.md')).toContain(`\`\`\`ts\n${read('examples/hello.ts')}\`\`\``)
})

test('the workflow in the README limits each step, not their sum', () => {
  const { code } = findSource(['README.md', '.handle(checkout'])
  expect(code).toContain('steps: { timeout:')
  expect(code).not.toMatch(/^ +timeout:/m)
})

test(
  'the crash test of the README passes, and fails without the idempotency key',
  { tags: ['slow'], timeout: 120_000 },
  async () => {
    const program = [
      "import { defineJob, typed } from 'millrace'",
      findSource(['README.md', '.handle(checkout']).code.replace(/^await mill\.work[^]*/m, ''),
      findSource(['README.md', 'await crashTest']).code,
    ].join('\n')
    expect(await runProgram(program)).toMatchObject({ code: 0, err: '' })

    const wrong = program.replace('charge(order, { idempotencyKey })', 'charge(order)')
    await expect(runProgram(wrong)).rejects.toThrow("a crash after 'charge' took effect")
  },
)

// The other pages are self-contained: guide.test.ts.
const pages = readdirSync(join(root, 'docs/guide')).filter((name) =>
  examples.includes(name.replace(/\.md$/, '.ts')),
)

test.each(pages)('each region of the example is on the page docs/guide/%s', (page) => {
  const text = read(join('docs/guide', page))
  const parts = regions(read(join('examples', page.replace(/\.md$/, '.ts'))))
  expect(parts.length).toBeGreaterThan(0)
  expect(parts.filter((part) => !text.includes(`\`\`\`ts\n${part}\`\`\``))).toEqual([])
})

/** The code between `// #region` and `// #endregion`. */
function regions(program: string): readonly string[] {
  return [...program.matchAll(/\/\/ #region .*\n([^]*?)\/\/ #endregion/g)].map(
    ([, part = '']) => part,
  )
}

// A block marked `ts examples/…` is compiled and run with its example: test/examples.
test('code that the guide quotes from a file is in that file', () => {
  const guide = readdirSync(join(root, 'docs/guide')).map((page) => read(`docs/guide/${page}`))
  const quotes = [...guide.join('').matchAll(/^```ts (examples\/\S+)\n([^]*?)^```/gm)]
  expect(quotes.length).toBeGreaterThan(0)
  for (const [, path = '', code = ''] of quotes) expect(read(path)).toContain(code)
})
