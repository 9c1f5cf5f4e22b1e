import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineJob, migrations, type Mill } from 'millrace'
import { createServer } from 'vite'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freshDatabase } from '../support/database.ts'

const project = fileURLToPath(new URL('../../', import.meta.url))
const page = readFileSync(join(project, 'docs/guide/local-development.md'), 'utf8')
const [recipe = '', ownPglite = ''] = [...page.matchAll(/```ts.*\n([^]*?)```/g)].map(
  ([, code]) => code,
)
const ownRecipe = `import { pglite } from './pglite'
${recipe.replace(/return open.*/, "return open(pglite, { migrate: 'auto' })")}`

/** Serves the page's module with Vite, on a directory unless there is a `url`. */
async function startVite(source: string, url?: string) {
  mkdirSync(join(project, 'build'), { recursive: true })
  const root = mkdtempSync(join(project, 'build', 'vite-'))
  writeFileSync(join(root, 'mill.ts'), source)
  writeFileSync(join(root, 'pglite.ts'), ownPglite.replace('./data', join(root, 'data')))
  vi.stubEnv('DATABASE_URL', url ?? join(root, 'data'))
  onTestFinished(() => void vi.unstubAllEnvs())
  const vite = await createServer({
    root,
    configFile: false,
    logLevel: 'silent',
    server: { middlewareMode: true, ws: false, watch: null },
    optimizeDeps: { noDiscovery: true },
    ssr: { external: ['millrace'] },
  })
  return {
    /** Saves a handler that notes `expression`, and loads the module as a request would. */
    async save(expression: string): Promise<Mill> {
      const path = join(root, 'handlers.ts')
      writeFileSync(
        path,
        `import { defineHandlers, defineJob } from 'millrace'
        export const handlers = defineHandlers().handle(defineJob('version'), (_input, run) => run.note(${expression}))`,
      )
      vite.environments.ssr.moduleGraph.onFileChange(path)
      vite.environments.ssr.moduleGraph.onFileChange(join(root, 'pglite.ts'))
      return (await vite.ssrLoadModule('/mill.ts'))['mill']
    },
    loadTwice: () => Promise.all(['a', 'b'].map((id) => vite.ssrLoadModule(`/mill.ts?${id}`))),
    async [Symbol.asyncDispose]() {
      for (const name of ['mill', 'pglite']) {
        await (await Reflect.get(globalThis, name))?.close()
        Reflect.deleteProperty(globalThis, name)
      }
      await vite.close()
      rmSync(root, { recursive: true })
    },
  }
}

async function runJob(mill: Mill) {
  return mill.jobs.wait((await mill.enqueue(defineJob('version'))).id)
}

for (const where of ['on a server', 'in a directory']) {
  const isServer = where === 'on a server'
  test(
    `under Vite, jobs ${where} run the saved code`,
    { tags: isServer ? [] : ['slow'] },
    async () => {
      await using database = isServer ? await freshDatabase() : undefined
      await using schema = database && migrations(database.url)
      await schema?.up()
      await using vite = await startVite(recipe, database?.url)
      const first = await vite.save("'first'")
      expect(await runJob(first)).toMatchObject({ note: 'first' })

      const second = await vite.save("'second'")
      expect(await runJob(second)).toMatchObject({ note: 'second' })
      await expect(runJob(first)).rejects.toThrow('closed')

      await expect(vite.save("'unterminated")).rejects.toThrow('Unterminated')
      expect(await runJob(second)).toMatchObject({ note: 'second' })

      expect(await runJob(await vite.save("'third'"))).toMatchObject({ note: 'third' })
      await expect(runJob(second)).rejects.toThrow('closed')

      const overlapping = await vite.loadTwice()
      const runs = await Promise.allSettled(overlapping.map(({ mill }) => runJob(mill)))
      expect(runs.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected'])
    },
  )
}

test(
  "reloads keep the application's own PGlite, and its one timer maintains it",
  { tags: ['slow'] },
  async () => {
    using intervals = vi.spyOn(globalThis, 'setInterval')
    await using vite = await startVite(ownRecipe)
    for (const note of ['first', 'second'])
      expect(await runJob(await vite.save(`'${note}'`))).toMatchObject({ note })
    const timers = intervals.mock.calls.flatMap(([maintain, ms], index) => {
      if (ms !== 600_000) return []
      clearInterval(intervals.mock.results[index]?.value)
      return Promise.resolve(maintain())
    })
    expect(await Promise.all(timers)).toMatchObject([[{ rows: [] }]])
  },
)
