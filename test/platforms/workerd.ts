import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import { defineJob, open } from 'millrace'
import { snippet } from '../recipes/snippet.ts'
import { execute } from './runtime.ts'
import type { Fixture } from './runtime.ts'

export const WORKERD: string = resolve(
  'test/platforms/runtimes/node_modules/@cloudflare/workerd-linux-64/bin/workerd',
)

// Each call through the binding is a separate invocation of the same isolate.
const CALLER = `export default {
  async test(_controller, { app }) {
    for (const round of [1, 2, 3]) {
      await Promise.all([1, 2, 3, 4, 5].map((n) =>
        app.fetch('http://app/', { method: 'POST', body: round + '.' + n + '@example.org' })))
      const { outcome } = await app.scheduled()
      if (outcome !== 'ok') throw new Error(outcome)
    }
  },
}`

/** Runs the guide's Worker, with shorter time limits. */
export async function checkWorkerd({ url, folder }: Fixture): Promise<void> {
  const code = snippet('nextjs.md', 'async scheduled(')
    .replace('20_000', '5000')
    .replace("'5s'", "'1s'")
  buildSync({
    stdin: {
      contents: `import { handlers, welcome } from './jobs.mjs'\n${code}`,
      loader: 'ts',
      resolveDir: resolve('test/platforms'),
    },
    outfile: join(folder, 'app.mjs'),
    alias: { millrace: resolve('dist/index.js') },
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire('/')",
    },
    bundle: true,
    conditions: ['workerd'],
    // As Wrangler does. The runtime has these modules.
    external: ['cloudflare:*'],
    format: 'esm',
    platform: 'node',
    target: 'esnext',
  })
  writeFileSync(join(folder, 'caller.mjs'), CALLER)
  writeFileSync(join(folder, 'config.capnp'), config(url))
  await using mill = await open(url, { migrate: 'auto' })
  for (const ending of ['when idle', 'at the time limit']) {
    const unfinished = ending === 'when idle' ? undefined : await mill.enqueue(defineJob('endless'))
    const output = execute(folder, [WORKERD, 'test', '--experimental', 'config.capnp', 'caller'])
    assert.doesNotMatch(output, /uncaught/i)
    const { value: count } = await mill.jobs.count({ state: 'completed' })
    assert.equal(count, unfinished === undefined ? 15 : 30)
    if (unfinished !== undefined) {
      const job = await mill.jobs.get(unfinished.id)
      assert.deepEqual([job?.state, job?.run, job?.failures], ['pending', 3, 0])
    }
    process.stdout.write(`passed: 15 jobs enqueued, and completed by workers that stop ${ending}\n`)
  }
}

function config(url: string): string {
  return `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [
  (name = "app", worker = (
    modules = [(name = "app.mjs", esModule = embed "app.mjs")],
    compatibilityDate = "2026-04-01",
    compatibilityFlags = ["nodejs_compat"],
    bindings = [(name = "DATABASE_URL", text = "${url}")])),
  (name = "caller", worker = (
    modules = [(name = "caller.mjs", esModule = embed "caller.mjs")],
    compatibilityDate = "2026-04-01",
    compatibilityFlags = ["service_binding_extra_handlers"],
    bindings = [(name = "app", service = "app")])),
  (name = "internet", network = (allow = ["local"]))]);`
}
