import { spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'

/**
 * A copy of this version with one more migration, which is incompatible with earlier releases. The
 * caller must remove the folder.
 */
export function withIncompatibleMigration(root: string, newest: number): string {
  mkdirSync(join(root, 'build'), { recursive: true })
  const folder = mkdtempSync(join(root, 'build', 'later-'))
  for (const name of ['dist', 'package.json']) {
    cpSync(join(root, name), join(folder, name), { recursive: true })
  }
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  const name = `${String(newest + 1).padStart(4, '0')}-demanding.sql`
  const sql = `-- compatible-from: ${newest + 1}\n\ncreate table millrace.demanding (id integer);\n`
  const packed = join(folder, 'dist', 'parts', 'packed-migrations.js')
  appendFileSync(packed, `\nSQL_FILES[${JSON.stringify(name)}] = ${JSON.stringify(sql)}\n`)
  return folder
}

export function remove(folder: string): void {
  rmSync(folder, { recursive: true, force: true })
}

/**
 * The result of `open()` of the version in that folder: the codes of its error and of each problem,
 * or `opened`.
 */
export function tryOpen(folder: string, url: string): readonly string[] {
  const program = `
    import { open } from ${JSON.stringify(join(folder, 'dist', 'index.js'))}
    const codes = await open(process.argv[1], { logger: false }).then(
      async (mill) => (await mill.close(), ['opened']),
      (error) => [error.code, ...(error.problems ?? []).map(({ code }) => code)],
    )
    process.stdout.write(JSON.stringify(codes))`
  const args = ['--input-type=module', '--eval', program, url]
  const result = spawnSync(process.execPath, args, { encoding: 'utf8' })
  if (result.status !== 0) throw new Error(`the process failed: ${result.stderr}`)
  const codes: readonly string[] = JSON.parse(result.stdout)
  return codes
}
