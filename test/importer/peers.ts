import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { moduleFolder } from '../support/command-line.ts'

export interface Peers extends AsyncDisposable {
  readonly folder: string
  readonly load: NodeJS.Require
}

/**
 * Installs the other queues by the lock file of the bench or of `from`, into a folder of this test file's own.
 * To try other releases, install them in a folder and set MILLRACE_TEST_PEERS to it.
 */
export async function installPeers(from = '../../bench/peers'): Promise<Peers> {
  const read = (name: string) => readFile(new URL(`${from}/${name}`, import.meta.url), 'utf8')
  const own = await moduleFolder({
    'package.json': await read('package.json'),
    'package-lock.json': await read('package-lock.json'),
  })
  const override = process.env['MILLRACE_TEST_PEERS']
  const folder = override ?? own.path('.')
  if (override === undefined) {
    const args = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
    await promisify(execFile)('npm', args, { cwd: folder })
  }
  return { ...own, folder, load: createRequire(`${folder}/`) }
}
