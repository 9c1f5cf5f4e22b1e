import { describe, expect, test } from 'vitest'
import { CASES } from './other-cases.ts'
import { changedBy, post, replaceRows, runCommand, sharedSetup } from './scene.ts'

const t = sharedSetup()

describe.each(Object.entries(CASES))('%s', (_title, each) => {
  const { api, command, route, changed } = each
  const exitCode = changed.length === 0 ? 1 : 0
  const calls = new Map<string, () => Promise<unknown>>()
  if (api !== undefined) calls.set('API', () => api[1](t()))
  if (command !== undefined)
    calls.set('command', () => runCommand(t(), command.split(' '), exitCode))
  if (route !== undefined) calls.set('route', () => post(t(), ...route))

  test.each([...calls])('the %s spares the bystanders', async (_via, call) => {
    await replaceRows(t(), each.rows)
    await each.prepare?.(t().mill)
    expect(await changedBy(t(), call)).toEqual(changed)
  })
})
