import { db, mill } from './db.ts'
import { handlers } from './handlers.ts'
import { workerOptions } from './options.ts'

await mill.work(handlers, workerOptions)
await Promise.all([mill.close(), db.$client.end()])
