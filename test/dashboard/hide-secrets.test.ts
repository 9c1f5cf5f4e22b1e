import { hideSecrets } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { hideInJson } from '../../src/dashboard/secrets/hide-in-json.ts'
import { hideInText } from '../../src/dashboard/secrets/hide-in-text.ts'

test.each<readonly [what: string, stored: string, shown: string]>([
  ['a password', '{"password":"pw"}', '{"password":"hidden"}'],
  ['a name that contains one', '{"userPassword":"pw"}', '{"userPassword":"hidden"}'],
  [
    'any case',
    '{"X-API-Key":"k","Authorization":1}',
    '{"X-API-Key":"hidden","Authorization":"hidden"}',
  ],
  [
    'a name with escapes',
    String.raw`{"p\u0061ssword":"pw"}`,
    String.raw`{"p\u0061ssword":"hidden"}`,
  ],
  ['an object', '{"secret":{"a":[1,"}"]},"b":2}', '{"secret":"hidden","b":2}'],
  ['an array', '{"tokens":["a]",["b"]],"b":2}', '{"tokens":"hidden","b":2}'],
  [
    'a number, null and a boolean',
    '{"card":12,"iban":null,"token":true}',
    '{"card":"hidden","iban":"hidden","token":"hidden"}',
  ],
  ['any depth', '[[{"a":[{"cookie":"c"}]}]]', '[[{"a":[{"cookie":"hidden"}]}]]'],
  ['both of two equal names', '{"token":1,"token":2}', '{"token":"hidden","token":"hidden"}'],
  ['with spaces', '{ "token" : "t" , "a" : 1 }', '{ "token" : "hidden" , "a" : 1 }'],
  ['a password in a URL', '{"url":"redis://:pw@host/1"}', '{"url":"redis://:hidden@host/1"}'],
  ['a bearer token in a string', '["Bearer abcdef.123"]', '["Bearer hidden"]'],
  [
    'a secret beside escapes',
    String.raw`["a\"\nBearer abcdef"]`,
    String.raw`["a\"\nBearer hidden"]`,
  ],
])('hides %s', (_what, stored, shown) => {
  expect(hideInJson(stored)).toBe(shown)
  expect(JSON.parse(shown)).toEqual(hideSecrets(JSON.parse(stored)))
})

test.each([
  '{"n":12345678901234567890,"f":1.0,"a":1,"a":2}',
  String.raw`{"text":"password","b":"\u00e9 \\","c":"{\"x\":1}"}`,
  '"password"',
  '{}',
  ' [ ] ',
  '{"__proto__":{"a":1}}',
])('leaves all else as it is stored: %s', (stored) => {
  expect(hideInJson(stored)).toBe(stored)
})

test.each<readonly [text: string, shown: string]>([
  ['401 for Bearer eyJhbGciOi.J9', '401 for Bearer hidden'],
  [
    'cannot connect to postgres://ada:pw@host/db',
    'cannot connect to postgres://ada:hidden@host/db',
  ],
  [
    'GET https://x.example/?api_key=k1&page=2 failed',
    'GET https://x.example/?api_key=hidden&page=2 failed',
  ],
  ['body was {"password":"pw","a":"b"}', 'body was {"password":"hidden","a":"b"}'],
  ["headers { authorization: 'Basic abc' }", "headers { authorization: 'hidden' }"],
  ['Unexpected token } in JSON', 'Unexpected token } in JSON'],
  ['invalid token: it has expired', 'invalid token: it has expired'],
  ['see https://example.org/a:b@c', 'see https://example.org/a:b@c'],
])('in free text: %s', (text, shown) => {
  expect(hideInText(text)).toBe(shown)
})

test('long strings are processed quickly', () => {
  const texts = ['token'.repeat(50_000), '//a:'.repeat(50_000), `Bearer${' '.repeat(200_000)}`]
  const startedAt = performance.now()
  for (const text of texts) {
    hideInText(text)
    hideInJson(JSON.stringify({ text }))
  }
  expect(performance.now() - startedAt).toBeLessThan(5_000)
})
