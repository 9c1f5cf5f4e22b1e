// #region program
import { defineJob, open, typed } from 'millrace'

// 1. Define a job kind.
const greet = defineJob('greet', {
  input: typed<{ name: string }>(),
  result: typed<string>(),
})

// 2. Open a client. Without arguments, it uses an embedded PostgreSQL in memory.
await using mill = await open()

// 3. Start a worker with a handler for the kind.
const worker = mill.worker().handle(greet, async ({ name }) => `Hello, ${name}!`)
await worker.start()

// 4. Enqueue a job, and wait for it to finish.
const { id } = await mill.enqueue(greet, { name: 'Ada' })
const job = await mill.jobs.wait(greet, id)
if (job.state === 'completed') console.log(`completed: ${job.result}`)
// #endregion
