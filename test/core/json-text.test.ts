import { expect, test } from 'vitest'
import { encodeJson } from '../../src/core/json.ts'
import { JsonText } from '../../src/core/json-text.ts'

test('a JSON text is encoded as itself, character by character', () => {
  const text = '{"b":1.0, "a":9007199254740993,"a":1e400}'
  expect(encodeJson(new JsonText(text))).toBe(text)
})

test('a lone surrogate, which UTF-8 cannot encode, becomes its escape', () => {
  expect(encodeJson(new JsonText('["\uD800","😀"]'))).toBe(String.raw`["\ud800","😀"]`)
})

test.each([
  ['{"a":', 'the text is not valid JSON'],
  ['', 'the text is not valid JSON'],
  [`${'['.repeat(1_001)}${']'.repeat(1_001)}`, 'deeper than 1000 levels'],
])('%.10s is rejected', (text, why) => {
  expect(() => encodeJson(new JsonText(text))).toThrow(why)
})

test('brackets in strings do not count as nesting, even after escaped quotes', () => {
  const text = `["${'['.repeat(2_000)}\\"${'{'.repeat(2_000)}\\\\"]`
  expect(encodeJson(new JsonText(text))).toBe(text)
})

test('a JSON text inside another value is rejected, since it would come back as something else', () => {
  expect(() => encodeJson({ a: new JsonText('1.0') })).toThrow('a: an object with a toJSON()')
})
