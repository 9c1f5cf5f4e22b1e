import { once } from 'node:events'
import { defineHandlers, defineJob } from 'millrace'
import { z } from 'zod'

export const welcome = defineJob('welcome', {
  input: z.object({ email: z.string() }),
  result: z.string(),
})

export const handlers = defineHandlers()
  .handle(welcome, async ({ email }, run) => {
    const text = await run.step('write', () => `Welcome, ${email}`)
    return run.step('send', () => `${text}!`)
  })
  .handle(defineJob('endless'), async (_, { signal }) => {
    await once(signal, 'abort')
    signal.throwIfAborted()
  })
