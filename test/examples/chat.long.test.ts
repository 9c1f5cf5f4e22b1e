import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { hasNoBrowser, startChromium } from '../dashboard/browser/chromium.ts'
import { until } from '../support/until.ts'
import { createProject } from './project.ts'
import type { Project } from './project.ts'

const FIRST_HALF = 'I can track an order or refund it. '
const HELP = `${FIRST_HALF}Reload the page or restart the server while I write, and you still get every word once.`
const LOOKING = 'Let me look at that order.'
const refunded = (text = HELP): string[] => [
  LOOKING,
  'refund: {"refunded":7}',
  `Done: {"refunded":7}. ${text}`,
]

let project: Project
let browser: Browser

describe.skipIf(hasNoBrowser)('the chat', () => {
  beforeAll(async () => {
    project = createProject('chat', { isLocked: true })
    await project.install()
    // Optimising the embedded database takes longer than these processes live.
    project.edit('package.json', (text) => text.replace('node main', 'node --liftoff-only main'))
    browser = await startChromium()
  })

  afterAll(async () => {
    await browser?.close()
    project[Symbol.dispose]()
  })

  test('shows a plain answer, only to its user', async () => {
    const { page } = await ask('Hello')
    await assertAnswer(page, 'Ready', [HELP])
    const route = page.url().replace('?chat=', 'api/chat/')
    expect(await (await page.request.get(route)).json()).toHaveLength(1)
    expect(await (await fetch(route)).json()).toEqual([])
    expect((await fetch(`${route}/stream`)).status).toBe(204)
  })

  test('catches up after a reload', async () => {
    const { page, gate, refunds } = await askUntilHalfway()
    await page.reload()
    await assertAnswer(page, 'Writing…', refunded(FIRST_HALF))
    gate.open()
    await assertAnswer(page, 'Ready', refunded())
    expect(refunds()).toBe(1)
  })

  test('aborts the model at Stop, keeps the text and takes the next question', async () => {
    const { page, gate, refunds } = await askUntilHalfway()
    await page.getByRole('button', { name: 'Stop' }).click()
    await assertAnswer(page, 'Stopped', refunded(FIRST_HALF))
    await until(() => gate.waiting.size === 0)
    gate.open()
    await send(page, 'Hello')
    await assertAnswer(page, 'Ready', [...refunded(FIRST_HALF), HELP])
    await page.reload()
    await assertAnswer(page, 'Ready', [...refunded(FIRST_HALF), HELP])
    expect(refunds()).toBe(1)
  })

  test.each([
    ['a 429', 'busy', 0],
    ['a broken stream before a tool', 'break before', 1],
    ['a broken stream after a tool', 'break after', 1],
  ])('recovers from %s', async (_title, words, resets) => {
    const { page, refunds } = await ask(`Refund order 7, ${words}`)
    await assertAnswer(page, 'Ready', refunded())
    expect(refunds()).toBe(1)
    const stream = await page.request.get(`${page.url().replace('?chat=', 'api/chat/')}/stream`)
    expect((await stream.text()).match(/reset-step/g) ?? []).toHaveLength(resets)
  })

  test('reports a 400 and takes the next question', async () => {
    const { page, refunds } = await ask('Refund order 7, too long')
    await assertAnswer(page, 'The answer failed', [])
    await send(page, 'Refund order 7')
    await assertAnswer(page, 'Ready', refunded())
    expect(refunds()).toBe(1)
  })

  test('answers a picture of 200 kB, and reports a chat that is too large', async () => {
    const { page } = await ask('Hello')
    await assertAnswer(page, 'Ready', [HELP])
    const route = new URL('/api/chat', page.url()).href
    const response = await page.request.post(route, { data: picture(200_000) })
    expect(await response.text()).toContain('"state":"completed"')
    await page.route(route, (request) => request.continue({ postData: picture(3_000_000) }))
    await send(page, 'Hello')
    await expect.poll(() => page.getByRole('status').textContent()).toContain('too large')
  })

  test("passes a tool's date to the page and the model", async () => {
    const { page } = await ask('Track order 7')
    const [json] = await until(async () =>
      /{"arrives":"[\d-]+T[\d:.]+Z"}/.exec(await page.innerText('main')),
    )
    await assertAnswer(page, 'Ready', [LOOKING, `track: ${json}`, `Done: ${json}. ${HELP}`])
  })

  test.each([
    ['a deploy', 'SIGTERM', 0],
    ['a kill', 'SIGKILL', 'SIGKILL'],
  ] as const)('continues after %s', async (_title, signal, exit) => {
    const { page, gate, server, refunds } = await askUntilHalfway()
    expect(await server.stop(signal)).toBe(exit)
    await expect.poll(() => page.getByRole('status').textContent()).toBe('Reconnecting…')
    // A deploy resets the interrupted step, and the reader may receive that before its stream ends.
    const afterReset = signal === 'SIGTERM' ? [refunded().slice(0, -1)] : []
    const shown = await page.locator('.assistant > *').allTextContents()
    expect([refunded(FIRST_HALF), ...afterReset]).toContainEqual(shown)
    gate.open()
    const next = startServer(new URL(page.url()).port)
    await assertAnswer(page, 'Ready', refunded())
    expect(refunds()).toBe(1)
    expect(next.output()).not.toContain('Refunded')
  })

  test.each(['types', 'test'])('passes its own script %s', async (script) => {
    await expect(project.run(script)).resolves.toBeUndefined()
  })
})

test('the lock file names no registry, and accepts any build of Millrace', () => {
  const lock = readFileSync('examples/chat/package-lock.json', 'utf8')
  expect(lock).not.toContain('"resolved": "http')
  expect(JSON.parse(lock).packages['node_modules/millrace']).not.toHaveProperty('integrity')
})

/** Holds the model after `FIRST_HALF`, so that an interruption cannot come too late. */
async function createGate(isHeld: boolean) {
  const waiting = new Set<ServerResponse>()
  const server = createServer((_request, response) => {
    waiting.add(response.on('close', () => waiting.delete(response)))
    if (!isHeld) response.end()
  })
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${Object(server.address()).port}`
  const pace = `(signal, token) => token === 'Reload ' ? globalThis.fetch('${url}', { signal }) : pause(10)`
  project.edit('main.ts', (text) => text.replace(/createModel\(.*/, `createModel(${pace})`))
  return {
    waiting,
    open() {
      isHeld = false
      for (const response of waiting) response.end()
    },
  }
}

function picture(bytes: number) {
  const url = `data:image/png;base64,${Buffer.alloc(bytes).toString('base64')}`
  const parts = [{ type: 'file', mediaType: 'image/png', url }]
  return { id: 'picture', messages: [{ id: 'question', role: 'user', parts }] }
}

function startServer(port = '0') {
  project.edit('main.ts', (text) => text.replace(/const port = .*/, `const port = ${port}`))
  return project.start('start', '')
}

async function ask(question: string, { isHeld = false } = {}) {
  const gate = await createGate(isHeld)
  const server = startServer()
  const page = await browser.newPage()
  onTestFinished(() => page.close())
  await page.goto(await server.address())
  await send(page, question)
  return { page, gate, server, refunds: () => server.output().match(/Refunded order/g)?.length }
}

async function askUntilHalfway() {
  const chat = await ask('Refund order 7', { isHeld: true })
  await assertAnswer(chat.page, 'Writing…', refunded(FIRST_HALF))
  await until(() => chat.gate.waiting.size === 1)
  return chat
}

async function send(page: Page, text: string): Promise<void> {
  await page.getByLabel('Message').fill(text)
  await page.getByRole('button', { name: 'Send' }).click()
}

async function assertAnswer(page: Page, status: string, parts: readonly string[]): Promise<void> {
  const shown = page.locator('.assistant > *, [role=status]')
  await expect.poll(() => shown.allTextContents()).toEqual([...parts, status])
}
