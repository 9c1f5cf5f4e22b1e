import { spawnSync } from 'node:child_process'
import { hasProgram } from './installed.ts'

/** Whether `promtool` of Prometheus is installed. Without it, its checks are skipped. */
export const hasPromtool: boolean = hasProgram('promtool')

/** Runs promtool, and returns what it says, with its exit code if that is not 0. */
export function promtool(words: readonly string[], input = ''): string {
  const { status, stdout, stderr } = spawnSync('promtool', words, { input, encoding: 'utf8' })
  return `${status === 0 ? '' : `exit code ${status}\n`}${stdout}${stderr}`
}
