// @module-tag slow
import { once } from 'node:events'
import { defineJob, defineOutbox, typed } from 'millrace'
import { Deliver, Handle, HandleMany, MillraceModule } from 'millrace/nestjs'
import { expect, test } from 'vitest'
import { freshOptions, start } from './start.ts'

const retry = { failures: 1 }
const single = defineJob('single', { retry })
const batched = defineJob('batched', { retry })
const letters = defineOutbox('letters', { message: typed<string>(), retry })
const timeout = '50ms'

type Context = { readonly signal: AbortSignal }

async function hang({ signal }: Context): Promise<undefined> {
  if (!signal.aborted) await once(signal, 'abort')
  throw signal.reason
}

class Hanging {
  @Handle(single, { timeout })
  one(_: unknown, run: Context): Promise<undefined> {
    return hang(run)
  }

  @HandleMany(batched, { size: 1, timeout })
  many(_: unknown, batch: Context): Promise<undefined> {
    return hang(batch)
  }

  @Deliver(letters, { timeout })
  letter(_: unknown, delivery: Context): Promise<undefined> {
    return hang(delivery)
  }
}

test('the timeout of each decorator ends a run', async () => {
  const { mill } = await start({
    imports: [MillraceModule.forRoot(await freshOptions())],
    providers: [Hanging],
  })
  const jobs = [
    await mill.enqueue(single),
    await mill.enqueue(batched),
    await mill.send(letters, 'a'),
  ]
  for (const { id } of jobs) {
    expect(await mill.jobs.wait(id)).toMatchObject({
      state: 'dead',
      error: { name: expect.stringContaining('Timeout') },
    })
  }
})
