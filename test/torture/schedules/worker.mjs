// Workers that fire schedules by a virtual clock, which the parent moves. It uses the internals of
// the built package, because the public API does not accept a clock.
import {
  connect,
  defineJob,
  engineFor,
  manualClock,
  openSettings,
} from '../../../dist/internals.js'

const { url, now, workers } = JSON.parse(process.argv[2])
const clock = manualClock(now)
const stranger = defineJob('stranger')
const keyed = defineJob('keyed', { dedup: 'k', merge: 'keep' })
const plain = defineJob('plain')

// Exits with its parent.
process.on('disconnect', () => process.exit())
process.on('message', ({ to }) => clock.advance(Math.max(0, to - clock.now())))
for (let each = 0; each < workers; each += 1) {
  const mill = await connect(await engineFor(url), openSettings({ logger: false }, false), clock)
  // Like an application at every start. Registering the same schedule again changes nothing.
  const catchUp = { all: 1_000 }
  await mill.schedule('plain', { cron: '*/5 * * * * *', kind: plain, catchUp })
  await mill.schedule('keyed', { cron: '0 */5 * * * *', kind: keyed, catchUp })
  await mill
    .worker()
    .handle(stranger, () => undefined)
    .start()
}
process.send?.({ what: 'ready' })
