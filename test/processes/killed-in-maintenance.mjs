// Writes to an embedded directory and prints the id of each job that it keeps. It kills itself at the
// nth file write inside the statements that start with the given word.
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { PGlite } from '@electric-sql/pglite'
import { defineJob, open, typed } from 'millrace'

const [directory, word, nth] = process.argv.slice(2)
const { query } = PGlite.prototype
const { writeSync } = fs
let isInside = false
let writes = 0

PGlite.prototype.query = function (text, ...rest) {
  isInside = text.startsWith(word)
  return query.call(this, text, ...rest).finally(() => (isInside = false))
}
fs.writeSync = (...values) => {
  if (isInside && ++writes === Number(nth)) process.kill(process.pid, 'SIGKILL')
  return writeSync(...values)
}

const kept = defineJob('kept', { input: typed() })
const removed = defineJob('removed', { input: typed() })
const body = randomBytes(30_000).toString('base64')
const mill = await open(directory)
for (let round = 0; round < 100; round += 1) {
  await mill.enqueueMany(removed, Array(20).fill(body))
  const { id } = await mill.enqueue(kept, body)
  writeSync(1, `${id}\n`)
  await mill.jobs.remove({ kind: removed })
}
await mill.close()
