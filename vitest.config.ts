import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig, type ViteUserConfig } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'

const source = (path: string) => fileURLToPath(new URL(`src/${path}`, import.meta.url))

export const BROWSER_TESTS = 'test/dashboard/browser/**/*.test.ts'
export const CITUS_TESTS = 'test/citus/**/*.test.ts'

const config: ViteUserConfig = defineConfig({
  resolve: {
    alias: [
      { find: /^millrace$/, replacement: source('index.ts') },
      { find: /^millrace\/define$/, replacement: source('define.ts') },
      { find: /^millrace\/dashboard$/, replacement: source('dashboard/index.ts') },
      { find: /^millrace\/testing$/, replacement: source('testing/index.ts') },
      { find: /^millrace\/nestjs$/, replacement: source('nestjs/index.ts') },
      { find: /^millrace\/otel$/, replacement: source('otel/index.ts') },
      { find: /^millrace\/metrics$/, replacement: source('metrics/index.ts') },
    ],
  },
  test: {
    include: ['test/**/*.test.ts'],
    // `npm run test:long`, `test:browser` and `test:citus` run these.
    exclude: [...configDefaults.exclude, 'test/**/*.long.test.ts', BROWSER_TESTS, CITUS_TESTS],
    tags: [
      { name: 'slow', description: 'A variant or a costly test. Runs in `npm run test:slow`.' },
    ],
    // Node imports the built package, as it does for users.
    server: { deps: { external: [/\/dist\//] } },
    globalSetup: ['test/support/global-setup.ts'],
    ...(process.env['MILLRACE_TEST_DEADLINE'] && { runner: 'test/support/time-limit.ts' }),
    pool: 'forks',
    // Files that run in one process load the package once. One with `vi.mock` for a module of the package
    // calls `vi.resetModules()` first: see test/database/drivers/new-database.test.ts.
    isolate: false,
    // Twice as many as CI has cores: many tests wait for time to pass, or for the server.
    maxWorkers: 4,
    // The embedded database lives for seconds: to compile it twice, quickly and then well, takes longer than it saves.
    execArgv: ['--liftoff-only'],
    sequence: { sequencer: LongestFirst },
    // Bounds for a busy machine, not expectations: a test that hangs reports what it waits for.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
    // Shows expected and actual values in one line, which the end of a long log still has.
    chaiConfig: { truncateThreshold: 1_000 },
    // Vite's output is cached in node_modules for the next run.
    fsModuleCache: true,
    typecheck: { include: ['test/types/**/*.test-d.ts'] },
  },
})

export default config
