// An AWS Lambda handler. It only enqueues jobs; a separate worker runs them.
import { defineJob, open } from 'millrace'
import type { Mill } from 'millrace'
import { z } from 'zod'

const welcome = defineJob('welcome', {
  input: z.object({ email: z.email() }),
  // The platform may deliver an event twice.
  dedup: { key: ({ email }) => email, throttle: '1d' },
})

let opened: Promise<Mill> | undefined

function getMill(): Promise<Mill> {
  opened ??= open({ env: 'DATABASE_URL' }).catch((error: unknown) => {
    opened = undefined // the next call tries again
    throw error
  })
  return opened
}

export async function handler(event: { email: string }): Promise<{ id: string }> {
  const mill = await getMill()
  const { id } = await mill.enqueue(welcome, event)
  return { id }
}
