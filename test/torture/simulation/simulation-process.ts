// The process of one simulation. It receives its settings as a message, and responds with the result.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { compileFunction } from 'node:vm'
import { seededRandom } from '../random.ts'
import { openClock } from './catalogue.ts'
import { replaceClocks, replaceRandomness, replaceTimers } from './globals.ts'
import { createScheduler } from './scheduler.ts'
import { createServer } from './server.ts'
import type { Simulation, SimulationSettings } from './simulate.ts'
import { SimulatedSocket } from './socket.ts'

interface Program {
  main(simulation: Simulation, input: unknown): Promise<unknown>
}

async function run(settings: SimulationSettings): Promise<unknown> {
  const { bundle, url, directory, clockPath, seed, input } = settings
  const scheduler = createScheduler()
  const random = seededRandom(seed)
  const server = await createServer(Number(new URL(url).port), scheduler, openClock(clockPath))
  replaceTimers(scheduler)
  replaceClocks(scheduler)
  replaceRandomness(random)
  const requirePackage = createRequire(bundle)
  requirePackage('pg/lib/stream.js').getStream = () =>
    new SimulatedSocket({ scheduler, server, random })

  const source = `${readFileSync(bundle, 'utf8')}\nreturn module.exports`
  const evaluate = compileFunction(source, ['module', 'require'], { filename: bundle })
  const load: Simulation['load'] = () => evaluate({}, requirePackage)
  const simulation = { url, directory, load, createHost: scheduler.createHost }
  return scheduler.runUntil(load<Program>().main(simulation, input))
}

process.on('disconnect', () => process.exit())
const [settings] = await once(process, 'message')
process.send?.({ result: await run(settings) })
