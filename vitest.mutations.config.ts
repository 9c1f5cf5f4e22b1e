import { mergeConfig, type ViteUserConfig } from 'vitest/config'
import quickConfig from './vitest.quick.config.ts'

// `npm run test:mutations` runs this once for each condition.
const mutationsConfig: ViteUserConfig = mergeConfig(quickConfig, {
  test: { setupFiles: ['test/mutations/setup.ts'], bail: 1, maxWorkers: 2 },
})

export default mutationsConfig
