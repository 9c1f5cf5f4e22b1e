// A worker whose jobs send one POST each: even numbers with fetch, odd ones with axios.
import { writeSync } from 'node:fs'
import axios from 'axios'
import { defineJob, open, shutdownSignal, typed } from '../../dist/index.js'

const { url, schema, target, options } = JSON.parse(process.argv[2])
const stop = shutdownSignal()
const mill = await open(url, { schema, logger: false })
await mill
  .worker(options)
  .handle(defineJob('post', { input: typed() }), async (n, { signal, number }) => {
    // Synchronous, so that a kill loses no line.
    writeSync(1, `${n} ${number}\n`)
    if (n % 2 === 0) await (await fetch(`${target}/${n}`, { method: 'POST', signal })).text()
    else await axios.post(`${target}/${n}`, {}, { signal, proxy: false })
  })
  .run({ signal: stop })
await mill.close()
