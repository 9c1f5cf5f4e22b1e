import { configDefaults, defineConfig, type ViteUserConfig } from 'vitest/config'
import { isShortRun } from './test/support/short-run.ts'
import config, { CITUS_TESTS } from './vitest.config.ts'

// CI has 45 minutes. These mostly install and run other tools, and check no guarantee about jobs.
const FULL_RUN_ONLY = [
  'test/bench/**',
  'test/dashboard/demo-shop.*',
  'test/examples/{monorepo,nestjs,nextjs}.*',
  'test/package/bundled.*',
  'test/testing/runners.*',
  'test/torture/dashboard/**',
]

// The slow tests: `npm run test:long`. `npm test` leaves these files out.
const longConfig: ViteUserConfig = defineConfig({
  ...config,
  test: {
    ...config.test,
    include: ['test/**/*.long.test.ts'],
    exclude: [...configDefaults.exclude, CITUS_TESTS, ...(isShortRun ? FULL_RUN_ONLY : [])],
    // Most start processes of their own, which need the cores.
    maxWorkers: 3,
    isolate: true,
    testTimeout: 600_000,
    // Some hooks install packages or build an earlier release.
    hookTimeout: 600_000,
  },
})

export default longConfig
