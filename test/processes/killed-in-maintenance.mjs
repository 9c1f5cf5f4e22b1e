// Writes to an embedded directory and prints the id of each job that it keeps. It kills itself at the
// nth point of the statements that start with the given word. Each file write is a point. So is the end
// of a statement, because a vacuum that truncates nothing may write no file.
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { PGlite } from '@electric-sql/pglite'
import { defineJob, open, typed } from 'millrace'

const [directory, word, nth] = process.argv.slice(2)
const { query } = PGlite.prototype
const { writeSync } = fs
let isInside = false
let points = 0

function reachPoint() {
  if (isInside && ++points === Number(nth)) process.kill(process.pid, 'SIGKILL')
}

PGlite.prototype.query = function (text, ...rest) {
  isInside = text.startsWith(word)
  return query.call(this, text, ...rest).finally(() => {
    reachPoint()
    isInside = false
  })
}
fs.writeSync = (...values) => {
  reachPoint()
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
