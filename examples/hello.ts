import { defineJob, open, typed } from 'millrace'

const welcome = defineJob('welcome', { input: typed<{ email: string }>() })

const mill = await open() // embedded PostgreSQL; for a server, pass its URL
const worker = mill.worker().handle(welcome, ({ email }) => console.log(`Welcome, ${email}`))
await worker.start()

const { id } = await mill.enqueue(welcome, { email: 'ada@example.org' })
console.log((await mill.jobs.wait(id)).state)
await mill.close()
