import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'

/** Runs `mill.work` in a process, with one job whose handler has this body. */
async function runWorker(body: string): Promise<{ output: string; by: unknown }> {
  await using database = await freshDatabase()
  const program = `
    import { once } from 'node:events'
    import { defineHandlers, defineJob, open } from 'millrace'
    const mill = await open({ env: 'DATABASE_URL' }, { migrate: 'auto' })
    const visit = defineJob('visit')
    const { id } = await mill.enqueue(visit)
    await mill.work(defineHandlers().handle(visit, async (_input, run) => { ${body} }))
    console.log((await mill.jobs.get(id)).state)
    await mill.close()`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, DATABASE_URL: database.url },
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const [code, signal]: unknown[] = await once(child, 'close')
  return { output, by: signal ?? code }
}

test.each(['SIGTERM', 'SIGINT'])(
  'after %s, the job finishes and the process exits',
  async (name) => {
    const ended = await runWorker(`
    const signalled = once(process, '${name}')
    process.kill(process.pid, '${name}')
    await signalled
    run.signal.throwIfAborted()`)
    expect(ended).toEqual({ output: 'completed\n', by: 0 })
  },
)

test('a second Ctrl-C ends the process without waiting for the job', async () => {
  const ended = await runWorker(`
    setInterval(() => process.kill(process.pid, 'SIGINT'), 200)
    await new Promise(() => {})`)
  expect(ended).toEqual({ output: '', by: 'SIGINT' })
})
