import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { publish } from './postgres-binaries.ts'

/** A folder outside of the repository, with Millrace installed as an application gets it: from a tarball. */
export interface Application extends Disposable {
  readonly folder: string
  /** Where the files of the package are. */
  readonly millrace: string
  write(name: string, text: string): string
}

const root = fileURLToPath(new URL('../../', import.meta.url))

interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
}

/**
 * Packs the current build. With `flat` (npm's layout) the application can import Millrace's
 * dependencies; with `strict` (pnpm's) only Millrace. `others` are the application's own
 * dependencies.
 */
export function application(
  layout: 'flat' | 'strict' = 'flat',
  others: readonly string[] = [],
): Application {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-application-'))
  const store = layout === 'flat' ? folder : join(folder, '.store')
  const millrace = join(store, 'node_modules', 'millrace')
  mkdirSync(millrace, { recursive: true })
  const tarball = pack(folder)
  run('tar', ['-xzf', tarball, '-C', millrace, '--strip-components=1'])
  rmSync(tarball)
  const manifest: Manifest = JSON.parse(readFileSync(join(millrace, 'package.json'), 'utf8'))
  for (const name of Object.keys(manifest.dependencies)) link(installed(name), store, name)
  for (const name of others) link(installed(name), folder, name)
  if (layout === 'strict') link(millrace, folder, 'millrace')
  return {
    folder,
    millrace,
    write(name, text) {
      const path = join(folder, name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, text)
      return path
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  }
}

/** The system identifier of a data directory. `initdb` makes a new one each time. */
export function clusterId(directory: string): bigint {
  return readFileSync(join(directory, 'global', 'pg_control')).readBigUInt64LE()
}

/** Runs a program and returns its output. Throws with its errors if it failed. */
export function run(
  command: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: Readonly<Record<string, string>> } = {},
): string {
  const env = { ...process.env, ...options.env }
  const result = spawnSync(command, args, { cwd: root, ...options, env, encoding: 'utf8' })
  if (result.status === 0) return result.stdout
  throw new Error(`${command} ${args.join(' ')} failed:\n${result.stdout}${result.stderr}`)
}

/** Puts the tarball into `folder`, and returns its path. Packing takes seconds, so each build is packed once. */
export function pack(folder: string): string {
  const builtAt = statSync(join(root, 'dist', 'index.js')).mtimeMs
  const cache = join(root, 'build', 'packed', String(builtAt))
  if (!existsSync(cache)) {
    publish(cache, (unfinished) => {
      mkdirSync(unfinished, { recursive: true })
      run('npm', ['pack', '--ignore-scripts', '--pack-destination', unfinished])
    })
  }
  cpSync(cache, folder, { recursive: true })
  return join(folder, readdirSync(cache)[0] ?? '')
}

/** The folder of an installed package. */
export function installed(name: string): string {
  return join(root, 'node_modules', name)
}

function link(target: string, folder: string, name: string): void {
  const path = join(folder, 'node_modules', name)
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(target, path)
}
