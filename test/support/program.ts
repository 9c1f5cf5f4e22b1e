import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { transformSync } from 'esbuild'
import { runInProcess } from './in-process.ts'
import type { ProgramResult } from './in-process.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))

/** A TypeScript program on the built package, unchanged, in this process. */
export async function runProgram(source: string): Promise<ProgramResult> {
  // In the package, so that it imports `millrace` by its name as an application does.
  mkdirSync(join(root, 'build'), { recursive: true })
  const folder = mkdtempSync(join(root, 'build', 'program-'))
  try {
    const path = join(folder, 'program.mjs')
    writeFileSync(path, transformSync(source, { loader: 'ts', target: 'node26' }).code)
    return withoutFailedRuns(await runInProcess(pathToFileURL(path)))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** The same in a process of its own, which must end by itself. */
export function runProgramProcess(path: string): ProgramResult {
  const result = spawnSync(process.execPath, ['--liftoff-only', path], {
    cwd: root,
    encoding: 'utf8',
    timeout: 110_000,
  })
  return withoutFailedRuns({ code: result.status, out: result.stdout, err: result.stderr })
}

// Programs that demonstrate a failure log it, which is expected.
const FAILED_RUNS =
  /^millrace (?:warn: (?:a run|an attempt of a step) failed|error: a job is dead).*\n/gm

function withoutFailedRuns({ code, out, err }: ProgramResult): ProgramResult {
  return { code, out, err: err.replaceAll(FAILED_RUNS, '') }
}
