// @module-tag slow
import { expect, test } from 'vitest'
import { dashboard } from '../../src/dashboard/index.ts'
import { snippet } from '../recipes/snippet.ts'
import { compilerErrors } from '../support/compiler.ts'
import { setup } from '../support/mill.ts'
import { loadCode } from './crashes/load.ts'

const request = (user: string) =>
  new Request('http://localhost/admin/jobs/api/session', { headers: { user } })

test('the route opens no client on import, survives a failed open, and admits only admins', async () => {
  await using t = await setup()
  let opens = 0
  const route = await loadCode(['docs/guide/nextjs.md', 'board.fetch'], {
    dashboard,
    async getMill() {
      opens += 1
      if (opens === 1) throw new Error('unreachable')
      return t.mill
    },
    currentUser: ({ headers }: Request) => ({
      name: 'ada',
      isAdmin: headers.get('user') === 'admin',
    }),
  }).execute<(request: Request) => Promise<Response>>(undefined, 'GET')
  expect(opens).toBe(0)

  await expect(route(request('admin'))).rejects.toThrow('unreachable')
  expect(await (await route(request('admin'))).json()).toMatchObject({ by: 'ada' })
  expect((await route(request('customer'))).ok).toBe(false)
})

test('the route sends a missing user to the login, with the way back under a sub-path', async () => {
  await using t = await setup()
  const route = await loadCode(['docs/guide/nextjs.md', 'board.fetch'], {
    dashboard,
    getMill: () => t.mill,
    currentUser: () => undefined,
    process: { env: { BASE_PATH: '/ops' } },
  }).execute<(request: Request) => Promise<Response>>(undefined, 'GET')

  const { headers } = await route(new Request('http://localhost/admin/jobs?page=jobs&id=7'))
  const login = new URL(headers.get('location') ?? '', 'http://localhost')
  expect(login.pathname).toBe('/ops/login')
  expect(login.searchParams.get('next')).toBe('/ops/admin/jobs?page=jobs&id=7')
})

test('the route compiles', () => {
  const route = `${snippet('nextjs.md', 'board.fetch').replaceAll(/^import .*\/lib\/.*$/gm, '')}
    ${snippet('nextjs.md', 'function getMill')}
    declare function currentUser(request: Request): Promise<Context['user']>`
  expect(compilerErrors(new Map([['route.ts', route]]))).toEqual([])
})
