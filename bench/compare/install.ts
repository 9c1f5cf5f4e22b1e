import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const FOLDER = fileURLToPath(new URL('../peers', import.meta.url))

/** Installs the peers from their own lock file. */
export function installPeers(): void {
  // `npm ci` would delete the packages under another run. `npm ls` fails if one is missing or has another version.
  const shell = process.platform === 'win32'
  if (spawnSync('npm', ['ls'], { cwd: FOLDER, stdio: 'ignore', shell }).status !== 0)
    install(FOLDER)
}

/** Installs what the lock file of a folder lists. */
export function install(folder: string): void {
  const args = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  const result = spawnSync('npm', args, {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
    shell: process.platform === 'win32',
  })
  if (result.status === 0) return
  throw new Error(`npm ci in ${folder} failed. Run it manually to see why, or use --peers millrace`)
}
