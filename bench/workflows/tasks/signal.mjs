import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, typed } from 'millrace'
import { createWaitHistogram } from '../../compare/waits.mjs'
import { untilRecorded, untilSuspended } from './records.mjs'

export const waiter = defineJob('waiter', { input: typed(), signals: { go: typed() } })
export const plain = defineJob('plain', { input: typed() })

/** Milliseconds of the monotonic clock, which all processes of a machine share. */
export const now = () => Number(process.hrtime.bigint()) / 1e6

// Long enough for the worker to be idle again.
const IDLE_MS = 10
const WARM_UP_SHARE = 2
const [SIGNAL, ENQUEUE] = [0, 1]

/**
 * Milliseconds from `signal` to the next line of a suspended workflow, and from `enqueue` to a handler.
 *
 * @type {import('./index.mjs').OwnTask}
 */
export async function signal(own, { signals }) {
  const { mill, url } = own
  const waits = createWaitHistogram(2)
  const worker = fork(new URL('signal-worker.mjs', import.meta.url), [url])
  const exit = once(worker, 'exit')
  const warmUp = signals * WARM_UP_SHARE
  const jobs = await Promise.all(
    Array.from({ length: warmUp + signals }, () => mill.enqueue(waiter, null)),
  )
  await untilSuspended(own, jobs.length)

  async function time(slice, isTimed, send) {
    if (isTimed) await pause(IDLE_MS)
    const [[ms]] = await Promise.all([once(worker, 'message'), send(now())])
    if (isTimed) waits.add(ms, slice)
  }

  for (const [number, { id }] of jobs.entries()) {
    await time(SIGNAL, number >= warmUp, (at) => mill.jobs.signal(waiter, id, 'go', at))
    await time(ENQUEUE, number >= warmUp, (at) => mill.enqueue(plain, at))
  }
  await untilRecorded(own, { completed: 2 * jobs.length, steps: 0 })
  worker.disconnect()
  await exit
  return { value: waits.at(0.5, SIGNAL), baseline: waits.at(0.5, ENQUEUE) }
}
