import { execFile } from 'node:child_process'
import { cpSync } from 'node:fs'
import { basename, delimiter, join } from 'node:path'
import { application } from '../support/application.ts'

/** A copy of a folder of test/recipes, with the packages of its lock file and the packed Millrace. */
export interface Project extends Disposable {
  readonly folder: string
  write(name: string, text: string): void
  /** Runs a shell command in the folder. Resolves with its output, or rejects with it. */
  run(command: string, env?: NodeJS.ProcessEnv): Promise<string>
}

export async function installProject(name: string): Promise<Project> {
  const app = application('flat', ['@types/node', '@opentelemetry/api'])
  const folder = join(app.folder, name)
  const PATH = [join(folder, 'node_modules', '.bin'), process.env['PATH']].join(delimiter)
  const run: Project['run'] = (command, env) =>
    new Promise((resolve, reject) => {
      const all = { ...process.env, PATH, NO_COLOR: '1', NODE_ENV: undefined, ...env }
      const options = { cwd: folder, env: all, timeout: 280_000 }
      const child = execFile('sh', ['-ec', command], options, (error, out, err) => {
        if (error === null) resolve(out + err)
        else reject(new Error(`${error.message}\n${out}`))
      })
      child.stdin?.end()
    })

  cpSync(new URL(name, import.meta.url), folder, {
    recursive: true,
    filter: (path) => basename(path) !== 'node_modules',
  })
  await run('npm ci --ignore-scripts --prefer-offline --no-audit --no-fund')
  // Beside the packages, where it finds its peer dependencies.
  cpSync(app.millrace, join(folder, 'node_modules', 'millrace'), { recursive: true })
  return {
    folder,
    write: (file, text) => void app.write(join(name, file), text),
    run,
    [Symbol.dispose]: () => app[Symbol.dispose](),
  }
}
