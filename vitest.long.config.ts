import { configDefaults, defineConfig, type ViteUserConfig } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'
import { isShortRun } from './test/support/short-run.ts'
import config, { CITUS_TESTS } from './vitest.config.ts'

// CI leaves these out to save time. They mostly install and run other tools, and check no guarantee about jobs.
const FULL_RUN_ONLY = [
  'test/bench/**',
  'test/cli/demo.*',
  'test/dashboard/{demo-shop,next}.*',
  'test/examples/{monorepo,nestjs,nextjs}.*',
  'test/package/bundled.*',
  'test/recipes/nestjs.*',
  'test/testing/runners.*',
  'test/torture/dashboard/**',
]

// Its process proxies the connections of all its workers. Beside other files it gets so little CPU that their leases expire.
const RUNS_ALONE = 'test/torture/combined/combined.long.test.ts'

function project(options: ViteUserConfig['test']): ViteUserConfig {
  return {
    ...config,
    test: {
      ...config.test,
      // Most start processes of their own, which need the cores.
      maxWorkers: 3,
      isolate: true,
      testTimeout: 600_000,
      // Some hooks install packages or build an earlier release.
      hookTimeout: 600_000,
      ...options,
    },
  }
}

// The slow tests: `npm run test:long`. `npm test` leaves these files out.
const longConfig: ViteUserConfig = defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      project({
        name: 'long',
        include: ['test/**/*.long.test.ts'],
        exclude: [
          ...configDefaults.exclude,
          CITUS_TESTS,
          RUNS_ALONE,
          ...(isShortRun ? FULL_RUN_ONLY : []),
        ],
      }),
      project({
        name: 'generated',
        include: [RUNS_ALONE],
        exclude: [],
        sequence: { groupOrder: 1 },
      }),
    ],
  },
})

export default longConfig
