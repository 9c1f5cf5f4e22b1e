import { defineJob, open, typed } from 'millrace'

const welcome = defineJob('welcome', { input: typed<string>(), queue: 'mail', priority: 'high' })
const digest = defineJob('digest', { input: typed<string>(), queue: 'mail', priority: 'low' })
const resize = defineJob('resize', { input: typed<string>(), queue: 'images' })

await using mill = await open()

// #region concurrency
const worker = mill
  .worker({ concurrency: 10, queues: { mail: 8, images: 3 } })
  .handle(welcome, (to) => console.log(`Welcome, ${to}`))
  .handle(digest, (to) => console.log(`Digest for ${to}`), { concurrency: 2 })
  .handle(resize, (file) => console.log(`Resizing ${file}`))
// #endregion

// #region defaults
await mill.queues.set('images', { priority: 'low', retry: { failures: 3 } })
// #endregion

// #region pause
await mill.queues.pause('images')
for (const { queue, pausedSince } of await mill.queues.list()) {
  console.log(queue, pausedSince === null ? 'is active' : 'is paused')
}
await mill.queues.resume('images')
// #endregion

// The welcome mail is enqueued after the digest, but starts before it.
const enqueued = [
  await mill.enqueue(digest, 'ada'),
  await mill.enqueue(welcome, 'grace'),
  await mill.enqueue(resize, 'cat.png'),
]
await worker.start()

for (const { id } of enqueued) {
  const job = await mill.jobs.wait(id)
  console.log(`${job.kind}, priority ${job.priority}: ${job.state}`)
}
