// One task of one contender, in a process of its own, so that memory and processor time are the
// contender's alone. It is plain JavaScript on published packages, so that no loader or compiler of the
// bench is measured. The parent reads the server's figures at both ends of the window.
import { once } from 'node:events'
import { loadShape } from '../peers/job-shapes.mjs'

/**
 * What a contender's module returns from `open({ url, mode, shape })`. `data` comes from the shape.
 *
 * @typedef {object} Contender
 * @property {(data: object) => Promise<unknown>} enqueue One job, committed when it resolves.
 * @property {(list: object[]) => Promise<unknown>} enqueueMany The fastest way it has, all committed.
 * @property {(onJob: (data: object, ofCall?: number) => void) => Promise<() => Promise<void>>} work
 *   Starts a worker. Returns a function that stops it and records its runs. `ofCall`: how many jobs
 *   the handler call has, where it has several.
 * @property {() => Promise<void>} close
 */

const values = JSON.parse(process.argv[2])
const { module, library, mode, url, task, options, taskModule = './tasks.mjs' } = values
const shape = await loadShape(values.shape)
const { tasks } = await import(taskModule)

// The child ends with its parent.
process.on('disconnect', () => process.exit())
const inbox = []
process.on('message', (message) => inbox.push(message))

/** The next message of the parent with this name. */
async function receive(name) {
  for (;;) {
    const index = inbox.findIndex((message) => message.type === name)
    if (index !== -1) return inbox.splice(index, 1)[0]
    await once(process, 'message')
  }
}

let cpuAtBegin = process.cpuUsage()
let nodeMs = 0

/** Everything between the two ends of this window is measured. */
const measured = {
  /** Waits until the tasks that run beside this one are prepared too. */
  async ready() {
    process.send({ mark: 'ready' })
    await receive('go')
  },
  async begin() {
    process.send({ mark: 'begin' })
    await receive('go')
    cpuAtBegin = process.cpuUsage()
  },
  async end() {
    const { user, system } = process.cpuUsage(cpuAtBegin)
    nodeMs = (user + system) / 1_000
    process.send({ mark: 'end' })
    await receive('go')
  },
  receive,
}

const { open } = await import(module)
const contender = await open({ url, mode, library, shape, options })
const result = await tasks[task](contender, { shape, ...options }, measured)
// The highest value so far, as counted by the system.
const rssBytes = process.resourceUsage().maxRSS * 1_024
process.send({ result: { ...result, nodeMs, rssBytes } })
await contender.close()
process.exit()
