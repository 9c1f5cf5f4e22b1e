/** An error as a library throws it. */
export function thrown(name: string, message: string, fields: object = {}): Error {
  return Object.assign(new Error(message), { name, ...fields })
}

const system = (code: string, message: string): Error => thrown('Error', message, { code })
const axios = (status: number): Error =>
  thrown('AxiosError', `Request failed with status code ${status}`, {
    code: status < 500 ? 'ERR_BAD_REQUEST' : 'ERR_BAD_RESPONSE',
    response: { status },
  })
const fetchFailed = (cause: Error): Error => thrown('TypeError', 'fetch failed', { cause })
const pg = (code: string, message: string): Error => thrown('error', message, { code })
const stripe = (message: string): Error =>
  thrown('Error', message, { code: 'resource_missing', statusCode: 404 })
const aws = (name: string, message: string, httpStatusCode: number): Error =>
  thrown(name, message, { $metadata: { httpStatusCode } })
const prisma = (code: string, detail: string): Error =>
  thrown(
    'PrismaClientKnownRequestError',
    `\nInvalid \`prisma.user.create()\` invocation:\n\n${detail}`,
    { code },
  )
const zod = (path: string): Error =>
  thrown('ZodError', JSON.stringify([{ code: 'invalid_type', path: [path] }], null, 2))
const plain = (...messages: string[]): Error[] => messages.map((text) => thrown('Error', text))

/** Each row is one cause: the message of its key, and errors that must be in its group and in no other. */
export const CAUSES: readonly (readonly [key: string, errors: readonly Error[]])[] = [
  [
    'connect ECONNREFUSED <ip>',
    [
      '127.0.0.1:5432',
      '10.2.33.4:443',
      '::1:5432',
      '2606:4700::6810:84e5:443',
      '[fe80::1]:80',
      '::ffff:10.0.0.1:25',
    ].map((address) => system('ECONNREFUSED', `connect ECONNREFUSED ${address}`)),
  ],
  ['connect ETIMEDOUT <ip>', [system('ETIMEDOUT', 'connect ETIMEDOUT 10.0.0.1:443')]],
  [
    'getaddrinfo ENOTFOUND api.bank.test',
    [system('ENOTFOUND', 'getaddrinfo ENOTFOUND api.bank.test')],
  ],
  [
    'getaddrinfo ENOTFOUND api.post.test',
    [system('ENOTFOUND', 'getaddrinfo ENOTFOUND api.post.test')],
  ],
  [
    "ENOENT: no such file or directory, open '/uploads/<path>'",
    ['ada/cv.pdf', 'x7/photo.png'].map((file) =>
      system('ENOENT', `ENOENT: no such file or directory, open '/uploads/${file}'`),
    ),
  ],
  [
    "ENOENT: no such file or directory, open '/etc/<path>'",
    [system('ENOENT', "ENOENT: no such file or directory, open '/etc/shop.json'")],
  ],
  [
    'duplicate key value violates unique constraint "Order_customerId_key"',
    [pg('23505', 'duplicate key value violates unique constraint "Order_customerId_key"')],
  ],
  [
    'duplicate key value violates unique constraint "Order_invoiceId_key"',
    [pg('23505', 'duplicate key value violates unique constraint "Order_invoiceId_key"')],
  ],
  ['relation "orders" does not exist', [pg('42P01', 'relation "orders" does not exist')]],
  ['relation "users" does not exist', [pg('42P01', 'relation "users" does not exist')]],
  ['Request failed with status code 401', [axios(401)]],
  ['Request failed with status code 502', [axios(502)]],
  ['Request failed with status code 503', [axios(503), axios(503)]],
  [
    'timeout of #ms exceeded',
    [500, 30_000, 1_200_000].map((ms) => thrown('AxiosError', `timeout of ${ms}ms exceeded`)),
  ],
  [
    'fetch failed',
    ['10.0.0.1:80', '10.0.0.2:80'].map((to) =>
      fetchFailed(system('ECONNREFUSED', `connect ECONNREFUSED ${to}`)),
    ),
  ],
  ['fetch failed', [fetchFailed(system('ENOTFOUND', 'getaddrinfo ENOTFOUND bank.test'))]],
  ['fetch failed', [thrown('TypeError', 'fetch failed')]],
  [
    'request to https://bank.test/<path> failed, reason: socket hang up',
    plain(
      ...['/v1/orders/ab', '/v1/users/ada?full=yes', '?q=shoes'].map(
        (path) => `request to https://bank.test${path} failed, reason: socket hang up`,
      ),
    ),
  ],
  [
    'request to https://post.test/<path> failed, reason: socket hang up',
    plain('request to https://post.test/a failed, reason: socket hang up'),
  ],
  [
    'GET /orders/<path> returned 404',
    plain('GET /orders/abc returned 404', 'GET /orders?of=ada returned 404'),
  ],
  ['GET /orders/<path> returned 500', plain('GET /orders/abc returned 500')],
  [
    "No such customer: 'cus_<id>'",
    ['NffrFeUfNV2Hib', 'QxTbLmWzKpRsYa', '9s6XKzkNRiz8i3', 'abc123', '4711'].map((id) =>
      stripe(`No such customer: 'cus_${id}'`),
    ),
  ],
  ["No such price: 'price_<id>'", [stripe("No such price: 'price_1MoBy5LkdIwHu7ixZhnattbh'")]],
  ['Access Denied', [aws('AccessDenied', 'Access Denied', 403)]],
  ['UnknownError', [aws('Unknown', 'UnknownError', 403)]],
  ['UnknownError', [aws('Unknown', 'UnknownError', 503)]],
  [
    'request <id> was throttled',
    ['4442587FB7D0A2F9', 'TX8QKZMWPLRNVBHD'].map((id) =>
      aws('SlowDown', `request ${id} was throttled`, 503),
    ),
  ],
  [
    "The instance ID 'i-<id>' does not exist",
    ['0abcd1234efgh5678', '1a2b3c4d'].map((id) =>
      aws('NotFound', `The instance ID 'i-${id}' does not exist`, 400),
    ),
  ],
  [
    'Invalid `prisma.user.create()` invocation:',
    [prisma('P2002', 'Unique constraint failed on (`email`)')],
  ],
  [
    'Invalid `prisma.user.create()` invocation:',
    [prisma('P2003', 'Foreign key constraint violated')],
  ],
  // The first line of a message of zod says nothing, so the next lines count.
  ['[ { "code": "invalid_type", "path": [ "email" ] } ]', [zod('email'), zod('email')]],
  ['[ { "code": "invalid_type", "path": [ "amount" ] } ]', [zod('amount')]],
  [
    'no template for <email>',
    plain('no template for kq@example.org', 'no template for jörg.o+x7@mail.example.co.uk'),
  ],
  [
    '550 #.#.# <<email>>: user unknown',
    plain('550 5.1.1 <ada@example.org>: user unknown', '550 5.1.1 <bo@example.com>: user unknown'),
  ],
  [
    'unknown account acct_<id>',
    plain('unknown account acct_N4fR8Lw', 'unknown account acct_Nkq4fRkq8Lw'),
  ],
  [
    'order <id> is closed',
    plain(
      ...[
        '4711',
        '#4711',
        '3f2504e0-4f89-11d3-9a0c-0305e82c3301',
        '01ARZ3NDEKTSV4RRFFQ69G5FAV',
        '507f1f77bcf86cd799439011',
        'deadbeef',
        '#a3f9c2e',
        '12345678',
        '0x7ffe12',
        'cjld2cjxh0000qzrmn831i7rn',
      ].map((id) => `order ${id} is closed`),
    ),
  ],
  ['the partner answered with status 401', plain('the partner answered with status 401')],
  ['the partner answered with status 503', plain('the partner answered with status 503')],
  [
    'the partner answered with status #',
    plain('the partner answered with status 7', 'the partner answered with status 5030'),
  ],
  ['HTTP 429 after # ms', plain('HTTP 429 after 401 ms', 'HTTP 429 after 503 ms')],
  ['upstream: 502 Bad Gateway', plain('upstream: 502 Bad Gateway')],
  ['upstream said {"statusCode":403}', plain('upstream said {"statusCode":403}')],
  ['the query returned # rows', plain('the query returned 404 rows', 'the query returned 12 rows')],
  ['# items are missing', plain('500 items are missing', '3 items are missing')],
  ['the partner is down', [thrown('Error', 'the partner is down', { status: 401 })]],
  [
    'the partner is down',
    [{ status: 503 }, { statusCode: 503 }, { cause: thrown('Error', 'no', { status: 503 }) }].map(
      (fields) => thrown('Error', 'the partner is down', fields),
    ),
  ],
  ['the partner is down', [system('MAINTENANCE', 'the partner is down')]],
  ['the partner is down', plain('the partner is down')],
  [
    'S#ServiceException in OAuth#Client.getUserByIdAsync',
    plain('S3ServiceException in OAuth2Client.getUserByIdAsync'),
  ],
  [
    "Cannot read properties of undefined (reading 'id')",
    plain("Cannot read properties of undefined (reading 'id')"),
  ],
  [
    "Cannot read properties of undefined (reading 'name')",
    plain("Cannot read properties of undefined (reading 'name')"),
  ],
]
