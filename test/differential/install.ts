import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import type { Peers } from '../importer/peers.ts'
import { moduleFolder } from '../support/command-line.ts'

/** Installs the packages of the lock file in `source` into a folder of this test file's own. */
export async function installLocked(source: URL): Promise<Peers> {
  const read = (name: string) => readFile(new URL(name, source), 'utf8')
  const own = await moduleFolder({
    'package.json': await read('package.json'),
    'package-lock.json': await read('package-lock.json'),
  })
  const folder = own.path('.')
  const args = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
  await promisify(execFile)('npm', args, { cwd: folder })
  return { ...own, folder, load: createRequire(`${folder}/`) }
}
