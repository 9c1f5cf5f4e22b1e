import { hideSecrets } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { errorKey } from 'millrace'
import { hideInJson } from '../../src/dashboard/secrets/hide-in-json.ts'
import { hideInError, hideInText } from '../../src/core/secrets/hide-in-text.ts'
import { cpuMs } from '../support/cpu-time.ts'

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
  [
    'a header as a pair',
    '[["X-Api-Key","k"],["Accept","a"]]',
    '[["X-Api-Key","hidden"],["Accept","a"]]',
  ],
  [
    'a property after the name of a header',
    '{"header":"Authorization","values":["t"],"a":1}',
    '{"header":"Authorization","values":"hidden","a":1}',
  ],
  [
    'a name beside its value',
    '{"name":"DB_PASS", "value":"pw"}',
    '{"name":"DB_PASS", "value":"hidden"}',
  ],
  ['a key with a known prefix', '{"stripeKey":"sk_live_madeup1234"}', '{"stripeKey":"hidden"}'],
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

test.each([
  ...'privateKey PRIVATE_KEY secretAccessKey pass smtpPass DB_PASS passphrase passWord pwd'.split(
    ' ',
  ),
  ...'jwt idJWT cvv CVC2 pin otp ssn auth credentials accesstoken cardNumber maxTokens'.split(' '),
  ...'discardedPassword tokenizedCard sessionId'.split(' '),
])('hides the string in the property %s', (name) => {
  expect(hideSecrets({ [name]: 'x' })).toEqual({ [name]: 'hidden' })
})

test.each([
  { maxTokens: 1024, prompt_tokens: 7, tokenCount: 3, tokenizer: 'bpe' },
  { discardDraft: true, wildcard: '*', cardinality: 2, secretary: 'Ada' },
  { author: 'Ada', passenger: 'Ada', compass: 'N', boardingPass: '12A', shipping: 'air' },
  { key: 'orders/7.pdf', publicKey: 'k', passCount: 2, signature: 'Yours, Ada' },
  { methods: ['card', 'sepa'], item: { name: 'Gift card', value: 50 }, sku: 'sk-1234-5678' },
  { name: 'maxTokens', value: 1024 },
  { plan: 'Basic monthly', subject: 'Your basic information', level: 'basic training' },
])('leaves ordinary values: %j', (value) => {
  expect(hideSecrets(value)).toEqual(value)
})

test('a number is hidden unless its name says that it counts tokens', () => {
  const hidden = { token: 'hidden', cvv: 'hidden', secretTokens: 'hidden' }
  expect(hideSecrets({ token: 123_456, cvv: 123, secretTokens: 1 })).toEqual(hidden)
})

const JWT = 'eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln'

test.each<readonly [text: string, shown: string]>([
  ['x-api-key: madeup\naccept: text/html', 'x-api-key: hidden\naccept: text/html'],
  ['Authorization: Token madeup got 401', 'Authorization: Token hidden got 401'],
  ['TokenError: token=madeup', 'TokenError: token=hidden'],
  ['authorization: madeup123', 'authorization: hidden'],
  ['Authorization: Digest username="a", response="b"\nx', 'Authorization: Digest hidden\nx'],
  ['Cookie: sid=madeup; theme=dark\nHost: a', 'Cookie: hidden\nHost: a'],
  ['Set-Cookie: sid=madeup; HttpOnly', 'Set-Cookie: hidden'],
  ['sent Basic YWRhOnB3 twice', 'sent Basic hidden twice'],
  ['password: hunter22, user: ada', 'password: hidden, user: ada'],
  ['host=db password=pw user=ada', 'host=db password=hidden user=ada'],
  ['url="https://a.example/?token=t&n=1"', 'url="https://a.example/?token=hidden&n=1"'],
  [String.raw`"{\"pass\":\"pw\"}"`, String.raw`"{\"pass\":\"hidden\"}"`],
  [
    'https://b.example/f?X-Amz-Credential=c&X-Amz-Expires=60&X-Amz-Signature=s',
    'https://b.example/f?X-Amz-Credential=hidden&X-Amz-Expires=60&X-Amz-Signature=hidden',
  ],
  ['https://b.example/f?sv=1&sig=a%2Bb', 'https://b.example/f?sv=1&sig=hidden'],
  [
    '<a:Password type="x">pw</a:Password><user>ada</user>',
    '<a:Password type="x">hidden</a:Password><user>ada</user>',
  ],
  ['curl -u bob:pw --token madeup1 --retry 3', 'curl -u bob:hidden --token hidden --retry 3'],
  ['/login?next=%2Fr%3Ftoken%3Dt1%26page%3D2', '/login?next=%2Fr%3Ftoken%3Dhidden%26page%3D2'],
  [`rejected ${JWT}`, 'rejected hidden'],
  ['key -----BEGIN RSA PRIVATE KEY-----\nAA\n-----END RSA PRIVATE KEY----- bad', 'key hidden bad'],
  ['key -----BEGIN PRIVATE KEY-----\nAA', 'key hidden'],
])('hides credentials in %j', (text, shown) => {
  expect(hideInText(text)).toBe(shown)
})

test.each([
  'max_tokens=1024 exceeds the limit',
  'docker run -u 1000:1000 --max-tokens 100000 <title>Password</title>',
  'missing authorization: the user is not an admin',
  'cookie: not accepted',
  'TokenExpiredError: jwt expired',
  'duplicate key=7',
  'POST http://auth:8080/login failed',
  'The Basic plan has ended',
  '    at refreshToken (/app/src/token.ts:120:15)',
  '    at send (/srv/auth-service/releases/9f8e7d6c5b4a39281706f5e4d3c2b1a0/dist/send.js:1:2)',
  'TokenError: invalid_grant_400',
  'Caused by: JsonWebTokenError: "aud" claim mismatch',
  'the handler of kind "auth:refresh-v2" threw',
])('leaves the text %j', (text) => {
  expect(hideInText(text)).toBe(text)
})

const TOKEN = 'Zk9q3LmT7vXw2Rb8Yp4Nc6Hd1Js5Fa0G'
const UUID = '3f2b8c1e-7a4d-4e0b-9c55-0d6f1a2b3c4d'

test.each<readonly [text: string, secret: string]>([
  ['https://shop.test/reset-password/$?lang=de', TOKEN],
  ['https://shop.test/invitations/$/accept', UUID],
  ['POST /users/verify/$ failed', '9f86d081884c7d659a2feaa0c55ad015'],
  ['Failed to parse URL from shop.test/s/$', TOKEN],
  ['https://hooks.slack.com/services/T0001/B0001/$', 'aBcdEfgHijKlmNopQrsTuvWx'],
  ['https://api.telegram.org/bot123456:$/sendMessage', `AA-${TOKEN}`],
  ['https://shop.test/callback?code=$&page=2', 'a1b2c3d4'],
  ['https://shop.test/action?oobCode=$', 'abc'],
  ['git clone https://$@git.test/shop', TOKEN],
  ['resetCode=$ verificationCode=$', '123456'],
  ['Failed query: select $1\nparams: $', 'ada,7'],
  ['invalid input syntax for type integer: $ (22P02)', '"a "b" c"'],
  ['invalid input value for enum plan: $', '"two\nlines"'],
])('hides the secret in %j', (text, secret) => {
  const filled = (value: string): string => text.replaceAll(/\$(?!1)/g, value)
  expect(hideInText(filled(secret))).toBe(filled('hidden'))
})

test.each([
  `https://shop.test/orders/${UUID}`,
  'https://shop.test/blog/how-to-reset-your-password-in-3-steps',
  'https://shop.test/reset/Annual-Report-2024-Final-Version',
  'https://shop.test/authors/01KD5ZM0G4T8Q3V6W9X2Y5Z7AB?code=DE',
  'https://pay.test/v1/payment_intents/pi_3MtwBwLkdIwHu7ix28a3tqPa',
  'https://git.test/shop/commit/9f86d081884c7d659a2feaa0c55ad015a3bf4f1b',
  '    at send (/app/auth/sendResetPasswordMailToUser.ts:1:2)',
])('leaves the link %j', (text) => {
  expect(hideInText(text)).toBe(text)
})

test('long links and errors of queries are processed in linear time', { tags: ['slow'] }, () => {
  const parts = ['/', 'a/', 'a.', '/reset/aB1', 'aB1', 'https://', 'https://a:', '/bot1', '?code=']
  parts.push('Failed query: ', 'params: \n', '` invocation in\n', 'invalid input value for a: ')
  parts.push('Key (', 'Key (a)=', 'Failing row contains (', '\nSee job a')
  const startedAt = cpuMs()
  for (const part of parts) {
    for (const start of ['', 'https://a.test/', 'Failed query: a\nparams: ', 'Key (a)=(']) {
      const text = start + part.repeat(500_000 / part.length)
      hideInError({ name: 'Error', message: text, stack: text })
    }
  }
  expect(cpuMs() - startedAt).toBeLessThan(10_000)
})

test('long strings are processed quickly', { tags: ['slow'] }, () => {
  const texts = ['token'.repeat(50_000), '//a:'.repeat(50_000), `Bearer${' '.repeat(200_000)}`]
  texts.push(
    ...['token:', 'cookie:a', 'eyJ', 'a', '?', 'token: ', '<a ', '%26a%3D', ' -u '].map((each) =>
      each.repeat(50_000),
    ),
  )
  const startedAt = cpuMs()
  for (const text of texts) {
    hideInText(text)
    hideInJson(JSON.stringify({ text }))
  }
  expect(cpuMs() - startedAt).toBeLessThan(5_000)
})

test.each([
  ['sent Basic YWRhOnB3MTIz', 'sent Basic <id>'],
  ['sent Bearer abc123def.ghi456-jkl_mno twice', 'sent Bearer <id> twice'],
  ['bad eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhZGEifQ.abc-Signature_tail here', 'bad <id> here'],
  ['token: a1b2c3d4.secretpart', 'token: hidden'],
  ['the plan Basic monthly has ended', 'the plan Basic monthly has ended'],
])('the key of a group of failures keeps no part of a secret: %s', (message, shown) => {
  expect(hideSecrets(errorKey({ name: 'Error', message }).message)).toBe(shown)
})
