import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { cureParts } from '../../src/core/format/cure-parts.ts'
import { byteLength, shellQuote, storableText } from '../../src/core/text.ts'

const MARK = '… [truncated]'

test('byteLength counts UTF-8', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      expect(byteLength(text)).toBe(Buffer.byteLength(text))
    }),
  )
})

test('U+0000 and halves of surrogate pairs become U+FFFD', () => {
  expect(storableText('a\u0000b\uD800c\uDC00d', 100)).toEqual({
    text: 'a\uFFFDb\uFFFDc\uFFFDd',
    truncated: false,
  })
  expect(storableText('whole: 😀', 100)).toEqual({ text: 'whole: 😀', truncated: false })
})

test('text that is too long is cut between code points and marked as cut', () => {
  expect(storableText('x'.repeat(20), 20)).toEqual({ text: 'x'.repeat(20), truncated: false })
  expect(storableText('x'.repeat(21), 20)).toEqual({ text: `xxxxx${MARK}`, truncated: true })
  expect(storableText('😀'.repeat(6), 22).text).toBe(`😀${MARK}`)
  expect(storableText('😀'.repeat(6), 23).text).toBe(`😀😀${MARK}`)
})

test('replacing U+0000 by U+FFFD, which has three bytes, does not exceed the limit', () => {
  const { text, truncated } = storableText('\u0000'.repeat(30), 30)
  expect(truncated).toBe(true)
  expect(text).toBe('\uFFFD'.repeat(5) + MARK)
})

test('for any text and limit the result fits, is well-formed, and is marked if it was cut', async () => {
  const text = fc.string({
    unit: fc.constantFrom('a', 'é', '€', '😀', '\uD83D', '\uDE00', '\u0000'),
  })
  await fc.assert(
    fc.property(text, fc.integer({ min: -2, max: 60 }), (input, limit) => {
      const stored = storableText(input, limit)
      expect(byteLength(stored.text)).toBeLessThanOrEqual(Math.max(0, limit))
      expect(stored.text.isWellFormed()).toBe(true)
      expect(stored.text).not.toContain('\u0000')
      const clean = input.replaceAll('\u0000', '\uFFFD').toWellFormed()
      expect(stored.truncated).toBe(stored.text !== clean)
      const isMarked = stored.text.endsWith(MARK)
      expect(isMarked).toBe(stored.truncated && limit >= 15)
    }),
  )
})

test('5 MB of text are cut without reading all of it', () => {
  const huge = '\uD800'.repeat(5_000_000)
  expect(byteLength(storableText(huge, 1_000).text)).toBeLessThanOrEqual(1_000)
})

test.each([
  ['linux', './data', './data'],
  ['linux', "Ada's data", String.raw`'Ada'\''s data'`],
  ['win32', './data', './data'],
  ['win32', '', '""'],
  ['win32', "C:\\José O'Neil & Co", `"C:\\José O'Neil & Co"`],
  ['win32', '.\\data\\', '".\\data\\\\"'],
  ['win32', 'Acme Inc. Europe', '"Acme Inc. Europe"'],
  ['win32', '$price', "'$price'"],
  ['win32', 'a "b"', `'a "b"'`],
])('on %s, a command has %j as %s, and a cure keeps it whole', (value, text, quoted) => {
  const { platform } = process
  try {
    Object.defineProperty(process, 'platform', { value })
    expect(shellQuote(text)).toBe(quoted)
  } finally {
    Object.defineProperty(process, 'platform', { value: platform })
  }
  const command = `npx --no-install millrace queues resume ${quoted}`
  expect(cureParts(`${command}. Then wait.`)[0]).toEqual({ text: command, isCommand: true })
})
