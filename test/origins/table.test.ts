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

// Creates a job in each way, for a kind with each option, and compares the outcomes with the tables of the reference.

const FORMS = ['constant', 'computed'] as const
const PAGE = readFileSync(new URL('../../docs/reference/job-origins.md', import.meta.url), 'utf8')

// The name of a kind must not mention its option, or every warning would.
const CELLS = FORMS.flatMap((form) =>
  OPTIONS.flatMap((option, index) => {
    if (option[form] === undefined) return []
    const kind: JobKind = defineJob(`k${index}-${form}`, {
      input: typed<unknown>(),
      ...option[form],
    })
    return { title: `${form} ${option.name}`, option, kind }
  }),
)

/** These continue a job, so there is no second one to merge. */
const SAME_JOB = new Set(['`run.restart`', '`jobs.retry`'])

function tableOf(form: string): readonly (readonly string[])[] {
  const section = PAGE.split('\n## ').find((text) => text.toLowerCase().startsWith(form)) ?? ''
  const lines = section.split('\n').filter((line) => /^\| [^-]/.test(line))
  return lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  )
}

function documented(origin: string): Record<string, string | undefined> {
  const cells = FORMS.flatMap((form) => {
    const [header = [], ...rows] = tableOf(form)
    const row = rows.find(([name]) => name === origin)
    return header
      .map((name, index) => [`${form} ${name.replaceAll('`', '')}`, row?.[index]])
      .slice(1)
  })
  return Object.fromEntries(cells)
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

test.each(FORMS)('the table of %s options lists the tested origins', (form) => {
  expect(tableOf(form).map(([name]) => name)).toEqual(['Origin', ...Object.keys(ORIGINS)])
})

const QUICK_ORIGINS = new Set([
  '`enqueue`',
  '`enqueueMany`',
  'Hook',
  '`mill.schedule`',
  'SQL `add_job`',
  'CLI `enqueue --declared`',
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
      for (const { title, option, kind } of CELLS) {
        const isMoot = option.name === 'merge' && SAME_JOB.has(name)
        observed[title] = isMoot ? 'n/a' : await observe(create, option, { ...context, kind })
      }
      expect(Object.values(observed)).not.toContain('ignores')
      expect(observed).toEqual(documented(name))
    },
  )
}
