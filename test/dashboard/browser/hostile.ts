import { defineJob, defineOutbox, defineStream, typed } from 'millrace'
import type { Mill } from 'millrace'
import { expect } from 'vitest'

/** Hostile values for free-text fields, which must be rendered as plain text. */
export const HOSTILE: readonly string[] = [
  `<script>window.hacked = 1</script>`,
  `"><img src=x onerror="window.hacked = 1">'`,
  '\u202Efdp.ecioviאבג',
  'w'.repeat(200),
  '👩‍👩‍👧‍👦 🏴‍☠️ a/b?c#d&e=%2F%zz',
  '__proto__',
]

/**
 * Stores one item of every type under each of these names. The returned function stops the worker and
 * releases the locks.
 */
export async function fillWith(mill: Mill, names: readonly string[]): Promise<() => Promise<void>> {
  const worker = mill.worker({ concurrency: 20 })
  const ends: (() => unknown)[] = [() => worker.stop()]
  for (const name of names) {
    const input = typed<{ text: string }>()
    const kind = defineJob(name, { queue: name, input, retry: { failures: 1 } })
    await mill.enqueueMany(kind, [{ text: name }, { text: name }])
    const [job] = await mill.claim({ kinds: [kind] })
    await job?.fail(Object.assign(new Error(`${name}\n${name}`), { name }))
    await mill.queues.pause(name)
    await mill.schedule(name, { cron: '30 2 * * *', kind, input: { text: name } })
    await mill.schedules.runNow(name)
    const stream = defineStream(name, { data: input })
    await mill.publish(stream, { text: name })
    const done = new AbortController()
    await mill.consume(stream, { as: name, signal: done.signal }, async () => done.abort())
    const lock = await mill.lock(name, { ttl: '10m' })
    ends.push(() => lock?.release())
    const outbox = defineOutbox(`to ${name}`.slice(0, 200), {
      message: input,
      key: () => name,
      onDead: 'halt',
      retry: { failures: 1 },
    })
    await mill.send(outbox, { text: name })
    worker.deliver(outbox, () => Promise.reject(new Error(name)))
  }
  await worker.start()
  await expect.poll(() => mill.outboxes.halted()).toHaveLength(names.length)
  return async () => {
    for (const end of ends) await end()
  }
}
