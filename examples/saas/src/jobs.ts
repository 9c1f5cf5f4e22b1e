import { defineJob } from 'millrace/define'
import { z } from 'zod'
import { jobOptions, workflowOptions } from './options.ts'

// PostgreSQL ignores the case of a UUID, but a deduplication key is compared as text.
const ForUser = z.object({ userId: z.uuid().toLowerCase() })
export const Payment = ForUser.extend({ id: z.string().min(1), cents: z.int32().positive() })
export const Person = z.object({
  email: z.email().max(254).toLowerCase(),
  name: z.string().regex(/^\P{Cc}{1,100}$/u, 'Enter a name of at most 100 characters'),
})

export const welcome = defineJob('welcome', { ...jobOptions, queue: 'mail', input: ForUser })
export const upgrade = defineJob('upgrade', { ...jobOptions, input: Payment })
export const receipt = defineJob('receipt', { ...jobOptions, queue: 'mail', input: Payment })

export const digest = defineJob('digest', {
  ...workflowOptions,
  queue: 'mail',
  input: ForUser,
  priority: 'low',
})

export const reminders = defineJob('reminders', {
  ...workflowOptions,
  queue: 'mail',
  input: ForUser,
  dedup: { key: ({ userId }) => userId, scope: 'record' }, // an upgrade cancels by this key
  keep: { completed: '30d' },
})

export const importCsv = defineJob('import-csv', {
  ...workflowOptions,
  queue: 'imports',
  timeout: '10m', // it reads the upload outside a step, where `steps.timeout` does not apply
  input: z.object({ uploadId: z.uuid() }),
  result: z.object({ added: z.int(), skipped: z.int() }),
})
