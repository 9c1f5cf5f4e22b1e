import { mergeConfig, type ViteUserConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import quickConfig from './vitest.quick.config.ts'

class AsGiven extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return Promise.resolve(files)
  }
}

// `npm run test:mutations`.
const mutationsConfig: ViteUserConfig = mergeConfig(quickConfig, {
  test: {
    setupFiles: ['test/mutations/setup.ts'],
    sequence: { sequencer: AsGiven },
    bail: 1,
    maxWorkers: 1,
    // Without some conditions, a test waits forever.
    testTimeout: 30_000,
  },
})

export default mutationsConfig
