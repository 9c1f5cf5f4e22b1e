// The program of a simulated wave. Only its worker processes differ from those of a real one.
import { join } from 'node:path'
import { runSql } from '../../support/sql.ts'
import type { Simulation } from '../simulation/simulate.ts'
import type { Combination } from './dimensions.ts'
import { EFFECTS_TABLE } from './handler.ts'
import type { History } from './history.ts'
import { createOutages } from './outages.ts'
import { runTrials, settingsOf } from './wave.ts'
import type { WorkerGroup, WorkerProcess } from './worker-group.ts'
import { startWorker } from './worker.ts'
import type { TrialSettings } from './worker.ts'

export { startWorker }

export async function main(
  simulation: Simulation,
  combinations: readonly Combination[],
): Promise<readonly History[]> {
  const { url, directory } = simulation
  await runSql(url, EFFECTS_TABLE)
  const settings = settingsOf(combinations, [{ url, schema: 'millrace' }], join(directory, 'wave'))
  return runTrials(settings, createOutages(0), () => createSimulatedWorkers(simulation, settings))
}

function createSimulatedWorkers(simulation: Simulation, settings: TrialSettings): WorkerGroup {
  const running = new Set<WorkerProcess>()

  async function start(): Promise<void> {
    const host = simulation.createHost()
    const shutdown = new AbortController()
    const { name, ended } = await host.run(() =>
      simulation.load<{ startWorker: typeof startWorker }>().startWorker(settings, shutdown.signal),
    )
    const worker: WorkerProcess = {
      ...host,
      name,
      async kill() {
        running.delete(worker)
        host.kill()
      },
      async terminate() {
        host.run(() => shutdown.abort())
        await ended
        await worker.kill()
      },
    }
    running.add(worker)
  }

  return {
    // A worker that throws or does not shut down fails the whole simulation.
    violations: [],
    running: () => [...running],
    start,
    async close() {
      await Promise.all([...running].map((worker) => worker.kill()))
    },
  }
}
