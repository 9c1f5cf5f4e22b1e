import { readdirSync, readFileSync } from 'node:fs'
import { normalizePath } from 'vite'
import { mergeConfig, type ViteUserConfig } from 'vitest/config'
import config from './vitest.config.ts'

// The filter by tag would import these files, only to skip all their tests.
const slowFiles = readdirSync('test', { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => `test/${name}`)
  .filter((path) => readFileSync(path, 'utf8').startsWith('// @module-tag slow'))

// Node loads `src` faster than Vite, whose output also reads each import through a getter. Only the dashboard's page
// needs Vite, for JSX. A test that mocks, spies on or reloads a module of `src` does too, so it must be tagged as slow.
const source = RegExp.escape(normalizePath(`${import.meta.dirname}/src/`))
const loadedByNode = new RegExp(`^${source}(?!dashboard/web/)`)

// `npm test`.
const quickConfig: ViteUserConfig = mergeConfig(config, {
  test: { exclude: slowFiles, server: { deps: { external: [loadedByNode] } } },
})

export default quickConfig
