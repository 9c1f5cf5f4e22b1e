import { join } from 'node:path'
import { expect, test } from 'vitest'
import { application, clusterId, run } from '../support/application.ts'

test('a new embedded database is copied from the package, with import and with require', () => {
  using app = application()
  const program = `
    const { open } = require(process.argv[1])
    open(process.argv[2]).then((mill) => mill.close())`
  const clusterIds = ['index.js', 'index.cjs'].map((entryPoint) => {
    const directory = join(app.folder, entryPoint)
    const args = [
      '--liftoff-only',
      '--eval',
      program,
      join(app.millrace, 'dist', entryPoint),
      directory,
    ]
    run('node', args)
    return clusterId(directory)
  })
  expect(clusterIds[0]).toBe(clusterIds[1])
})
