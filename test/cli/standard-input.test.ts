import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { decodeText } from '../../src/cli/input/standard-input.ts'
import { millrace, moduleFolder, startMillrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'

const LIMIT = 256 * 1024
const ID = '01JZZZZZZZ0000000000000000'
const SLOW = { tags: ['slow'] }

const jsonOfSize = (bytes: number): string => `[\r\n  "${'a'.repeat(bytes - 10)}"\r\n]`
const utf16 = (content: string): Buffer => Buffer.from(`\uFEFF${content}`, 'utf16le')

/** Writes one byte more than the limit, and leaves the pipe open. */
async function overfill(line: string, limit: number): Promise<object> {
  const child = startMillrace(line.split(' '))
  onTestFinished(() => void child.kill())
  child.stdin.on('error', () => undefined)
  child.stdin.write(jsonOfSize(limit + 1))
  const [err, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')])
  return { code, err }
}

function refusal(limit: number): object {
  const message = new RegExp(`^PAYLOAD_TOO_LARGE: .*standard input.* the limit is ${limit}\\.`)
  return { code: 2, err: expect.stringMatching(message) }
}

test('input is refused one byte after the limit, while the pipe is still open', async () => {
  expect(await overfill('enqueue kind -', LIMIT)).toEqual(refusal(LIMIT))
})

test.each([
  ['schedules set name kind - --every 1h', LIMIT],
  ['streams publish orders -', LIMIT],
  [`jobs copy ${ID} -`, LIMIT],
  [`jobs signal ${ID} name -`, LIMIT],
  ['notify channel -', 7_999],
])('%s refuses more than %d bytes without waiting for the end', SLOW, async (line, limit) => {
  expect(await overfill(line, limit)).toEqual(refusal(limit))
})

test('whitespace alone is not read without end', SLOW, async () => {
  const { err } = await millrace(['enqueue', 'kind', '-'], { input: '\n'.repeat(2 * LIMIT) })
  expect(err).toContain('PAYLOAD_TOO_LARGE')
})

test('the limit counts the stored text, not UTF-16 or a final line break', async () => {
  const { mill, url, schema } = await setup()
  const input = utf16(`${jsonOfSize(LIMIT)}\r\n`)
  const { out, err } = await millrace(['enqueue', 'kind', '-', '-d', url, '-s', schema], { input })
  expect(err).toBe('')
  const job = await mill.jobs.get(out.split(' ')[0] ?? '')
  expect(job?.input).toEqual(JSON.parse(jsonOfSize(LIMIT)))
})

test("a fleet's maxPayload is the limit", SLOW, async () => {
  const { url, schema } = await setup()
  const options = { members: { a: { database: url, schema } }, maxPayload: 2 * LIMIT }
  await using folder = await moduleFolder({
    'fleet.mjs': `export default ${JSON.stringify(options)}`,
  })
  const line = `enqueue kind - --fleet ${folder.path('fleet.mjs')} --member a`
  expect(await overfill(line, 2 * LIMIT)).toEqual(refusal(2 * LIMIT))
  const child = startMillrace(line.split(' '))
  child.stdin.end(jsonOfSize(2 * LIMIT))
  expect(await once(child, 'exit')).toEqual([0, null])
})

test.each([
  ['UTF-8', Buffer.from('\uFEFFZürich 😀')],
  ['UTF-16LE', utf16('Zürich 😀')],
  ['UTF-16BE', utf16('Zürich 😀').swap16()],
])('%s is decoded wherever the pipe splits it', async (_encoding, bytes) => {
  const chunks = [...bytes].map((byte) => Uint8Array.of(byte))
  expect(await text(decodeText(chunks, { option: 'json', path: '-' }))).toBe('Zürich 😀')
})

test('Latin-1 is refused with the fix, on standard input and in an argument', async () => {
  const latin1 = Buffer.from('"Zürich"', 'latin1')
  expect(await millrace(['enqueue', 'kind', '-'], { input: latin1 })).toMatchObject({
    code: 2,
    err: expect.stringContaining('Save it as UTF-8'),
  })
  expect(await millrace(['enqueue', 'kind', latin1.toString()])).toMatchObject({
    code: 2,
    err: expect.stringContaining('Set the terminal to UTF-8'),
  })
})
