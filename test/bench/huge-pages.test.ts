// @module-tag slow
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { until } from '../support/until.ts'

// 10 pages of 2 MB.
const BYTES = 20 * 1_024 ** 2
const MEMORY = 'HugePages_Free:        4\nHugePages_Rsvd:        1\nHugepagesize:       2048 kB\n'

// Two files of the test stand in for the kernel's: no test changes the machine.
test('the huge pages that a bench reserved are released when the bench is killed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-pages-'))
  const files = { pool: join(directory, 'pool'), memory: join(directory, 'memory') }
  const program = join(directory, 'reserve.ts')
  const module = fileURLToPath(new URL('../../bench/huge-pages.ts', import.meta.url))
  writeFileSync(files.pool, '6\n')
  writeFileSync(files.memory, MEMORY)
  writeFileSync(
    program,
    `import { reserveHugePages } from ${JSON.stringify(module)}
    reserveHugePages(${BYTES}, ${JSON.stringify(files)})
    console.log('reserved')
    setInterval(() => {}, 1_000)`,
  )
  const poolSize = () => Number(readFileSync(files.pool, 'utf8'))
  const holder = spawn(process.execPath, [program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  try {
    await once(holder.stdout, 'data')
    expect(poolSize()).toBe(13)
  } finally {
    holder.kill('SIGKILL')
  }
  await until(() => poolSize() === 6)
  rmSync(directory, { recursive: true })
})
