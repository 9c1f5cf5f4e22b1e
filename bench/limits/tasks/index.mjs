// The tasks of the cases of limits. Each takes a session, the options of a variant, and the window.
import { drain, enqueue } from './drain.mjs'
import { herd } from './herd.mjs'
import { latency } from './latency.mjs'
import { processes, quota } from './processes.mjs'
import { reads } from './reads.mjs'
import { snapshot } from './snapshot.mjs'

export const tasks = { drain, enqueue, herd, latency, processes, quota, reads, snapshot }
