import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../', import.meta.url))

/**
 * Type-checks files, given by name, as one project. Returns the output of the compiler, one line
 * per error. `options` override the project's compiler options.
 */
export function compilerErrors(
  programs: ReadonlyMap<string, string>,
  options: Readonly<Record<string, unknown>> = {},
): readonly string[] {
  mkdirSync(join(root, 'build'), { recursive: true })
  const project = mkdtempSync(join(root, 'build', 'guide-'))
  try {
    for (const [file, program] of programs) writeFileSync(join(project, file), program)
    const config = {
      extends: '../../tsconfig.json',
      compilerOptions: {
        isolatedDeclarations: false,
        declaration: false,
        declarationMap: false,
        ...options,
      },
      include: ['*.ts'],
      exclude: [],
    }
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
    const compiler = join(root, 'node_modules/typescript/bin/tsc')
    const done = spawnSync(process.execPath, [compiler, '-p', project], {
      cwd: project,
      encoding: 'utf8',
    })
    return done.stdout.split('\n').filter((line) => line.includes('error TS'))
  } finally {
    rmSync(project, { recursive: true })
  }
}
