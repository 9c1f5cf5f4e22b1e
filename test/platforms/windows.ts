import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { checkProgram, execute } from './runtime.ts'
import type { Fixture } from './runtime.ts'

const NODE_FOLDER = resolve('build/node-windows')
const NODE = join(NODE_FOLDER, 'node.exe')

/** Runs Node for Windows under Wine. */
export function checkWindows(fixture: Fixture): void {
  const { folder } = fixture
  const source = ['-c', 'conda-forge', '--platform', 'win-64', 'nodejs=26']
  if (!existsSync(NODE))
    execute(folder, ['micromamba', 'create', '-y', '-p', NODE_FOLDER, ...source])
  const prefix = mkdtempSync(join(tmpdir(), 'millrace-wine-'))
  Object.assign(process.env, {
    LC_ALL: 'C.UTF-8',
    // Outside the repository, because it links to the root of the file system.
    WINEPREFIX: prefix,
    // Otherwise Wine offers to download .NET and a browser, and adds menu entries.
    WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
  })
  try {
    execute(folder, ['wine', 'winecfg', '-v', 'win10'])
    process.stdout.write(execute(folder, ['wine', NODE, '--version']))
    checkProgram(fixture, ['wine', NODE, '--liftoff-only'], 'C:\\José data')
    checkPrintedCommand(folder)
  } finally {
    spawnSync('wineserver', ['--wait'], { timeout: 30_000 })
    rmSync(prefix, { recursive: true, force: true })
  }
}

function checkPrintedCommand(folder: string): void {
  const millrace = `"Z:${NODE}" --liftoff-only "Z:${resolve('dist/cli/main.js')}"`.replaceAll(
    '/',
    '\\',
  )
  function inCmd(args: string): string {
    writeFileSync(join(folder, 'command.bat'), `@${millrace} ${args}\r\n@exit 0\r\n`)
    return execute(folder, ['wine', 'cmd', '/c', 'command.bat'])
  }
  const error = inCmd(String.raw`jobs list --database ".\O'Neil & Co\\"`)
  const advice = /millrace (migrate up .*")/.exec(error)?.[1]
  assert.ok(advice !== undefined, error)
  const output = inCmd(advice)
  assert.ok(existsSync(join(folder, "O'Neil & Co", 'PG_VERSION')), output)
  process.stdout.write(`passed in cmd.exe: ${advice}\n`)
}
