// A worker process for the guide's chat. Its effects are rows, one for each idempotency key.
import { open } from 'millrace'
import postgres from 'postgres'
import { handleChats } from './chats.ts'

const [url = '', schema = ''] = process.argv.slice(2)
const sql = postgres(url, { max: 4, prepare: false })
const mill = await open(url, { schema, logger: false })
const record = async (key: string, room: string, text: string | null): Promise<void> => {
  await sql`
    insert into ${sql(schema)}.effects (key, room, text) values (${key}, ${room}, ${text})
    on conflict (key, text) do nothing`
}
const worker = mill.worker()
handleChats(worker, {
  idleMs: 0,
  answer: ({ room, text }, key) => record(key, room, text),
  close: (room, key) => record(key, room, null),
})
await worker.start()
process.send?.(worker.id)
