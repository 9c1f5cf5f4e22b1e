import { defineJob, open, typed } from 'millrace'

const welcome = defineJob('welcome', { input: typed<{ email: string }>(), result: typed<string>() })

const mill = await open() // embedded PostgreSQL; for a server, pass its URL
const worker = mill.worker().handle(welcome, ({ email }) => `Welcome, ${email}`)
await worker.start()

const { id } = await mill.enqueue(welcome, { email: 'ada@example.org' })
const job = await mill.jobs.wait(welcome, id)
if (job.state === 'completed') console.log(`completed: ${job.result}`)
await mill.close()
