import { shutdownSignal } from 'millrace'
import { db, mill } from './db.ts'
import { handlers } from './handlers.ts'
import { workerOptions } from './options.ts'

await mill.worker(workerOptions).use(handlers).run({ signal: shutdownSignal() })
await Promise.all([mill.close(), db.$client.end()])
