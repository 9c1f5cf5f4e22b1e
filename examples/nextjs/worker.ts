import { defineHandlers, open } from 'millrace'
import { welcome } from './lib/jobs.ts'

await using mill = await open({ env: 'DATABASE_URL' })

const handlers = defineHandlers().handle(welcome, ({ email }, run) => {
  run.note(`sent to ${email}`)
})
await mill.work(handlers)
