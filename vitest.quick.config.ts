import { readdirSync, readFileSync } from 'node:fs'
import { mergeConfig, type ViteUserConfig } from 'vitest/config'
import config from './vitest.config.ts'

// The filter by tag would import these files, only to skip all their tests.
const slowFiles = readdirSync('test', { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => `test/${name}`)
  .filter((path) => readFileSync(path, 'utf8').startsWith('// @module-tag slow'))

// `npm test`.
const quickConfig: ViteUserConfig = mergeConfig(config, { test: { exclude: slowFiles } })

export default quickConfig
