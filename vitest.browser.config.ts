import { defineConfig, type ViteUserConfig } from 'vitest/config'
import config, { BROWSER_TESTS } from './vitest.config.ts'

// The tests that need Chromium: `npm run test:browser`.
const browserConfig: ViteUserConfig = defineConfig({
  ...config,
  test: {
    ...config.test,
    include: [BROWSER_TESTS],
    exclude: ['**/*.long.test.ts'],
    maxWorkers: 2,
  },
})

export default browserConfig
