import { environmentOf } from '../../../bench/environment.ts'
import { startMeasuredServer } from '../../../bench/measured-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import { backlog } from '../backlog/backlog.ts'
import type { TortureArgs } from '../options.ts'
import { gateText, holds } from '../ratio.ts'
import type { Gate } from '../ratio.ts'
import { scale } from './scale.ts'
import { snapshot } from './snapshot.ts'

/**
 * Performance scenarios, which pass or fail by their gates. Each has its own server with the
 * benchmark settings.
 */
export type GateScenario = (args: TortureArgs, print: Print) => Promise<boolean>

type Print = (line: string) => void

export const backlogScenario: GateScenario = (args, print) =>
  gated(print, async (server) => {
    const jobs = args.number('jobs', 1_000_000)
    const [steps, slots] = [args.number('steps', 100), args.number('slots', 50)]
    print(
      `torture: backlog, ${jobs} ready, later at better priorities and finished, ${steps} claims of ${slots}`,
    )
    const sizes = { ready: jobs, future: jobs, finished: jobs, unknown: Math.round(jobs / 5) }
    const options = { ...sizes, steps, slots, print }
    return (await backlog(await server.createDatabase('backlog'), options)).gates
  })

export const snapshotScenario: GateScenario = (args, print) =>
  gated(print, async (server) => {
    const [held, baseline] = [args.number('minutes', 20), args.number('baseline', 3)]
    print(`torture: snapshot, ${baseline} minutes without, ${held} minutes held`)
    const options = {
      baselineMs: baseline * MINUTE,
      heldMs: held * MINUTE,
      intervalMs: args.number('every', 60) * 1_000,
      rate: args.number('rate', null),
      share: args.number('share', 0.6),
      calibrationMs: CALIBRATION_MS,
      concurrency: args.number('slots', 100),
      releaseMs: MINUTE,
      print,
    }
    const urls = {
      held: await server.createDatabase('held'),
      control: args.hasControl ? await server.createDatabase('control') : null,
    }
    return (await snapshot(urls, options)).gates
  })

export const scaleScenario: GateScenario = (args, print) =>
  gated(print, async (server) => {
    const options = {
      // Fewer jobs would take only a second, which several processes mostly spend compiling.
      jobs: args.number('jobs', 500_000),
      rounds: args.number('rounds', 5),
      processes: args.number('workers', 4),
      concurrency: args.number('slots', 100),
      // Each process compiles for itself.
      warm: 20_000,
      print,
    }
    const { settings } = await environmentOf(server)
    print(
      `torture: scale, ${options.rounds} rounds of ${options.jobs} jobs, huge_pages=${settings['huge_pages']}`,
    )
    return (await scale(server, options)).gates
  })

const MINUTE = 60_000
const CALIBRATION_MS = 20_000

async function gated(
  print: Print,
  measure: (server: TestServer) => Promise<readonly Gate[]>,
): Promise<boolean> {
  await using server = await startMeasuredServer()
  const gates = await measure(server)
  for (const gate of gates) print(gateText(gate))
  return gates.every(holds)
}
