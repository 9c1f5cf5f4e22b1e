import { createHash } from 'node:crypto'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run } from '../support/application.ts'
import { publish } from '../support/postgres-binaries.ts'

export interface Peers {
  readonly folder: string
  readonly load: NodeJS.Require
}

const root = fileURLToPath(new URL('../../', import.meta.url))

/**
 * Installs the other queues by the lock file in `source`, a folder of the repository. Test files share the installation.
 * To try other releases, install them in a folder and set MILLRACE_TEST_PEERS to it.
 */
export function installPeers(source = 'bench/peers'): Peers {
  const folder = process.env['MILLRACE_TEST_PEERS'] ?? installOnce(join(root, source))
  return { folder, load: createRequire(`${folder}/`) }
}

function installOnce(source: string): string {
  const hash = createHash('sha256').update(readFileSync(join(source, 'package-lock.json')))
  const folder = join(root, 'build', 'peers', hash.digest('hex').slice(0, 12))
  if (existsSync(folder)) return folder
  return publish(folder, (cwd) => {
    for (const name of ['package.json', 'package-lock.json'])
      cpSync(join(source, name), join(cwd, name))
    run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'], { cwd })
  })
}
