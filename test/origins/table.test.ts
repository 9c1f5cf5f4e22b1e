import { readFileSync } from 'node:fs'
import { defineJob, open, typed } from 'millrace'
import type { JobKind } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { warningsInto } from '../support/warnings.ts'
import { OPTIONS, WAITING_INPUT } from './options.ts'
import type { OptionCase } from './options.ts'
import { ORIGINS, runJobs } from './origins.ts'
import type { Context, Origin } from './origins.ts'

// Creates a job in each way, for a kind with each option, and compares the outcomes with the reference's rule and exceptions.

const FORMS = ['constant', 'computed'] as const
const PAGE = readFileSync(new URL('../../docs/reference/kinds.md', import.meta.url), 'utf8')

// The name of a kind must not mention its option, or every warning would.
const CELLS = FORMS.flatMap((form) =>
  OPTIONS.flatMap((option, index) => {
    if (option[form] === undefined) return []
    const kind: JobKind = defineJob(`k${index}-${form}`, {
      input: typed<unknown>(),
      ...option[form],
    })
    return { title: `${form} ${option.name}`, form, option, kind }
  }),
)

/** These continue a job, or ask for a second one, so nothing is merged. */
const NEVER_MERGED = /^`(run\.restart|jobs\.retry|jobs\.copy)`/

type Cell = (typeof CELLS)[number]

const SECTION =
  PAGE.split('\n## ').find((text) => text.startsWith('Which options a job gets')) ?? ''
const EXCEPTIONS = SECTION.split('\n')
  .filter((line) => line.startsWith('|'))
  .slice(2)
  .map((line) => {
    const [, origins = '', options = '', outcome = ''] = line.split('|').map((text) => text.trim())
    return { origins: origins.split(', '), options: options.split(', '), outcome }
  })

/** A term also covers its variants, such as `jobs.copy` with an input. */
function coversOrigin(term: string, origin: string): boolean {
  return origin === term || origin.startsWith(`${term} with `)
}

function coversCell(term: string, { title, form, option }: Cell): boolean {
  if (term === 'all but a constant at-most-once `retry`') return title !== 'constant retry'
  return [form, `\`${option.name}\``, `${form} \`${option.name}\``].includes(term)
}

function documented(origin: string, cell: Cell): string {
  const exception = EXCEPTIONS.findLast(
    ({ origins, options }) =>
      origins.some((term) => coversOrigin(term, origin)) &&
      options.some((term) => coversCell(term, cell)),
  )
  return exception?.outcome ?? 'applies'
}

async function observe(create: Origin, option: OptionCase, context: Context): Promise<string> {
  const { mill, sql, kind, warnings } = context
  const hasWarned = (): boolean => warnings.some((text) => option.mention.test(text))
  if (option.name === 'merge') await mill.enqueue(kind, WAITING_INPUT, { delay: '1h' })
  warnings.length = 0
  try {
    await create(context)
  } catch (error) {
    if (option.mention.test(String(error))) return 'refuses'
    throw error
  }
  const { rows } = await sql.query(
    `select ${option.isApplied} as is_applied from jobs j join ready r on r.job_id = j.id where j.kind = $1`,
    [kind.name],
  )
  expect(rows, `jobs of ${kind.name}`).not.toEqual([])
  // The substitute for a function can have the right value by chance.
  if (hasWarned() && warnings.some((text) => text.includes('could not call'))) return 'warns'
  if (rows.length === 1 && rows[0].is_applied === true) return 'applies'
  if (hasWarned()) return 'warns'
  await runJobs(mill, kind, () => undefined)
  return hasWarned() ? 'worker warns' : 'ignores'
}

test('the exceptions name only tested origins and options', () => {
  const untested = EXCEPTIONS.flatMap(({ origins, options }) => [
    ...origins.filter((term) => !(term in ORIGINS)),
    ...options.filter((term) => !CELLS.some((cell) => coversCell(term, cell))),
  ])
  expect(EXCEPTIONS).not.toEqual([])
  expect(untested).toEqual([])
})

const QUICK_ORIGINS = new Set([
  '`enqueue`',
  'Hook',
  '`mill.schedule`',
  'SQL `add_job`',
  'SQL `enqueue`',
])

for (const [name, create] of Object.entries(ORIGINS)) {
  test(
    `${name} treats each option as the reference says`,
    slowUnless(QUICK_ORIGINS.has(name)),
    async () => {
      await using t = await setup()
      const { url, schema, sql } = t
      const warnings: string[] = []
      await using mill = await open(url, { schema, logger: warningsInto(warnings) })
      const worker = mill.worker()
      for (const { kind } of CELLS) worker.handle(kind, () => undefined)
      await worker.start()
      await worker.stop()

      const context = { mill, sql, url, schema, args: ['-d', url, '-s', schema], warnings }
      const observed: Record<string, string> = {}
      const cells = CELLS.filter(
        ({ option }) => option.name !== 'merge' || !NEVER_MERGED.test(name),
      )
      for (const { title, option, kind } of cells) {
        observed[title] = await observe(create, option, { ...context, kind })
      }
      expect(Object.values(observed)).not.toContain('ignores')
      expect(observed).toEqual(
        Object.fromEntries(cells.map((cell) => [cell.title, documented(name, cell)])),
      )
    },
  )
}
