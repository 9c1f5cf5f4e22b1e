import { MultiBar, Presets } from 'cli-progress'
import type { Output } from '../output/output.ts'
import type { States } from './states.ts'

/**
 * Shows the progress: a bar on a terminal, otherwise an occasional line, and nothing with `--json`.
 */
export interface Progress {
  show(arrived: number, states: States): void
  /** Prints a line. */
  log(line: string): void
  end(): void
}

export function createProgress(output: Output, total: number): Progress {
  if (output.isJson) return SILENT
  return process.stderr.isTTY ? createBarProgress(total) : createLineProgress(output, total)
}

/** Prints nothing. */
export const SILENT: Progress = {
  show: () => undefined,
  log: () => undefined,
  end: () => undefined,
}

function createBarProgress(total: number): Progress {
  // With a single bar, other lines would break it. A `MultiBar` prints them above.
  const bars = new MultiBar(
    {
      format: '  {bar} {value}/{total}  {facts}',
      barsize: 32,
      hideCursor: true,
      gracefulExit: false,
      emptyOnZero: true,
    },
    Presets.shades_classic,
  )
  const bar = bars.create(total, 0, { facts: '' })
  return {
    show: (arrived, states) => bar.update(ended(states), { facts: factsText(arrived, states) }),
    log: (line) => bars.log(`  ${line}\n`),
    end: () => bars.stop(),
  }
}

const LINES = 4

function createLineProgress(output: Output, total: number): Progress {
  let printed = -1
  return {
    show(arrived, states) {
      const share = Math.floor((LINES * ended(states)) / total)
      if (share <= printed) return
      printed = share
      output.info(`  ${ended(states)}/${total} ended, ${factsText(arrived, states)}`)
    },
    log: (line) => output.info(`  ${line}`),
    end: () => undefined,
  }
}

function ended({ completed, dead }: States): number {
  return completed + dead
}

function factsText(arrived: number, { waiting, running, retrying, dead }: States): string {
  const counts = { arrived, waiting, running, retrying, dead }
  return Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(', ')
}
