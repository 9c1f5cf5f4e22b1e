// Checks the built package on one platform: `node test/platforms/main.ts deno`.
// `npm run matrix -- --platforms` installs the runtimes, and runs this for each.
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { startServer } from '../support/postgres-server.ts'
import { checkProgram } from './runtime.ts'
import type { Fixture } from './runtime.ts'
import { checkWindows } from './windows.ts'
import { checkWorkerd, WORKERD } from './workerd.ts'

interface Platform {
  readonly programs: readonly string[]
  check(fixture: Fixture): void | Promise<void>
}

const NOT_RUN = 77
const BUN = resolve('test/matrix/node_modules/@oven/bun-linux-x64/bin/bun')
const DENO = resolve('test/platforms/runtimes/node_modules/@deno/linux-x64-glibc/deno')
// As on the support page.
const PERMISSIONS = ['env', 'net', 'read', 'write', 'sys=hostname'].map((name) => `--allow-${name}`)

const PLATFORMS: Readonly<Record<string, Platform>> = {
  bun: { programs: [BUN], check: (fixture) => checkProgram(fixture, [BUN, '--no-install']) },
  deno: {
    programs: [DENO],
    check: (fixture) => checkProgram(fixture, [DENO, 'run', ...PERMISSIONS]),
  },
  workerd: { programs: [WORKERD], check: checkWorkerd },
  windows: { programs: ['wine', 'micromamba'], check: checkWindows },
}

async function main(name = ''): Promise<number> {
  const platform = PLATFORMS[name]
  if (platform === undefined)
    throw new Error(`"${name}" is not a platform. Use ${Object.keys(PLATFORMS).join(', ')}.`)
  Object.assign(process.env, { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1', WINEDEBUG: '-all' })
  for (const program of platform.programs) {
    if (spawnSync(program, ['--version'], { stdio: 'inherit' }).error === undefined) continue
    process.stdout.write(`not run, because ${program} is not installed\n`)
    return NOT_RUN
  }
  const folder = resolve('build/platforms', name)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  // Bun would follow the repository's `paths` to the source.
  writeFileSync(join(folder, 'tsconfig.json'), '{}')
  await using server = await startServer()
  await platform.check({ url: server.url(), folder })
  return 0
}

process.exitCode = await main(process.argv[2])
