// Runs on each platform, with a server's URL and a directory as its arguments.
import assert from 'node:assert/strict'
import { open } from 'millrace'
import { checkAllFeatures } from '../environments/features/all.ts'
import { handlers, welcome } from './jobs.mjs'

const [url, directory] = process.argv.slice(2)

// Only on the server: on a busy machine, an embedded database is too slow for their short leases.
await checkAllFeatures({
  open: () => open(url, { migrate: 'auto', logger: false }),
  table: (name) => `millrace."${name}"`,
  query: null,
  hasNotifications: true,
  transaction: null,
})

for (const database of [url, directory]) {
  const producer = await open(database)
  const { id } = await producer.enqueue(welcome, { email: 'josé@example.org' })
  await producer.close()

  await using mill = await open(database)
  await mill.worker().use(handlers).run({ until: 'idle' })
  assert.equal((await mill.jobs.get(id))?.result, 'Welcome, josé@example.org!')
  process.stdout.write(`passed on ${database}\n`)
}
