import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { TortureArgs } from '../options.ts'
import { coveringArray, parseCombination } from './combinations.ts'
import { combined } from './combined.ts'
import { now } from './log.ts'
import { parseTime, splitByTime } from './time.ts'

const LOST_OR_DOUBLED =
  /^VIOLATION of (at-least-once|one-lease|at-most-once|exactly-once|steps-once|follow-ups-once|stream-order) /

/** `npm run torture -- combined`. With `--minutes`, it continues with the following seeds. */
export async function combinedScenario(
  args: TortureArgs,
  print: (line: string) => void,
): Promise<boolean> {
  if (args.build !== undefined) return runOnBuild(args.build)
  const isControl = args.hasControl
  if (isControl && args.topology !== 'distributed')
    throw new RangeError('--control needs --topology distributed')
  const [strength, maxShrinks] = [
    args.number('strength', 2),
    args.number('shrink', isControl ? 0 : 3),
  ]
  const end = now() + args.number('minutes', Infinity) * 60_000
  const chosen = args.only.map(parseCombination)
  const time = parseTime(args)
  let seed = args.number('seed', Date.now() % 1_000_000)
  const outageSeconds = args.number('outage', undefined)
  let hadAllFaults = time !== 'real'
  let hadRealTrials = false
  do {
    const combinations = chosen.length > 0 ? chosen : coveringArray(seed, strength)
    print(`torture: combined, seed ${seed}, ${combinations.length} combinations`)
    const options = {
      strength,
      bails: args.bails,
      maxShrinks,
      isControl,
      print,
      topology: args.topology,
      outageMs: outageSeconds && outageSeconds * 1_000,
      // A few trials would end before the first fault.
      faultDelayMs: chosen.length > 0 ? 1_000 : undefined,
    }
    const { real, simulated } = splitByTime(combinations, time)
    if (simulated.length > 0) {
      print(`${simulated.length} in simulated time`)
      const { failures } = await combined({
        ...options,
        combinations: simulated,
        simulationSeed: seed,
        durationMs: end - now(),
      })
      if (failures.length > 0) return false
    }
    seed += 1
    if (real.length === 0) continue
    if (!hadRealTrials && now() >= end) {
      print(
        'the time ended before any trial ran on real processes. Raise --minutes, or pass --time',
      )
      return false
    }
    hadRealTrials = true
    print(`${real.length} in real time`)
    const { failures, missedFaults } = await combined({
      ...options,
      // Several copies, because a failure may depend on a race.
      combinations: chosen.length === 1 ? [...real, ...real, ...real] : real,
      durationMs: end - now(),
    })
    if (isControl) {
      const isDetected = failures.some((failure) => LOST_OR_DOUBLED.test(failure))
      print(
        `control: without the fence, ${isDetected ? 'work was' : 'NO work was'} lost or doubled`,
      )
      return isDetected
    }
    if (failures.length > 0) return false
    hadAllFaults ||= missedFaults === 0
  } while (Number.isFinite(end) && now() < end)
  if (!hadAllFaults) print('the trials ended before all faults of the topology had happened')
  return hadAllFaults || chosen.length > 0
}

/** Runs a copy of these programs beside a copy of that build, which they import as `millrace`. */
function runOnBuild(build: string): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-build-'))
  try {
    const copy = (from: string, name: string): void =>
      cpSync(join(from, name), join(folder, name), { recursive: true })
    for (const name of ['dist', 'package.json']) copy(build, name)
    for (const name of ['test', 'scripts', 'bench', 'src']) copy('.', name)
    symlinkSync(resolve('node_modules'), join(folder, 'node_modules'))
    const args = process.argv
      .slice(2)
      .filter((arg, index, all) => !arg.startsWith('--build') && all[index - 1] !== '--build')
    const command = [join(folder, 'test/torture/main.ts'), ...args]
    return spawnSync(process.execPath, command, { stdio: 'inherit' }).status === 0
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
