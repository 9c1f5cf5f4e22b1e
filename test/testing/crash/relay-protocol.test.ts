import { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Client } from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { crashDatabase } from '../../../src/testing/crash/relay/crash-database.ts'
import {
  CLIENT,
  createMessage,
  onMessages,
  send,
  SERVER,
} from '../../../src/testing/crash/relay/protocol.ts'
import type { Message } from '../../../src/testing/crash/relay/protocol.ts'
import { freshDatabase } from '../../support/database.ts'
import type { FreshDatabase } from '../../support/database.ts'
import { between, oneOf, seededRandom } from '../../torture/random.ts'
import type { Random } from '../../torture/random.ts'
import { slowUnless } from '../../support/tags.ts'
import { installGate } from './fake-gate.ts'

let server: FreshDatabase
let database: string

beforeAll(async () => {
  server = await freshDatabase()
  database = await crashDatabase(server.url)
})
afterAll(() => server.drop())

const query = (sql: string) => createMessage(CLIENT.Query, `${sql}\0`)
const parse = (sql: string) => createMessage(CLIENT.Parse, `\0${sql}\0\0\0`)
const execute = (rows = 0) => createMessage(CLIENT.Execute, `\0\0\0\0${String.fromCharCode(rows)}`)
const BIND = createMessage(CLIENT.Bind, '\0'.repeat(8))
const DESCRIBE = createMessage(CLIENT.Describe, 'P\0')
const CLOSE = createMessage(CLIENT.Close, 'P\0')
const SYNC = createMessage(CLIENT.Sync, '')
const FLUSH = createMessage(CLIENT.Flush, '')
// The last message of a round. The client waits for its error, which ends the response to a Flush.
const MARKER = 'end_of_round'
const COPY = 'copy numbers from stdin'
const STATEMENTS = [
  '',
  'begin',
  'commit',
  'rollback',
  'not sql',
  'select 1 / 0',
  'select 6 / (3 - n) from generate_series(1, 4) n',
  'select count(*) from numbers',
  'insert into numbers values (1), (2) returning n + 1',
  'copy (select 1) to stdout',
  "do $$ begin raise notice 'hello'; end $$",
  'notify news',
  "set application_name = 'other'",
]

function generateStep(random: Random): Message[] {
  const sql = oneOf(random, STATEMENTS)
  // Without this Sync, timing would decide when the server sends the notifications of the commit.
  if (sql === 'commit') return [parse(sql), BIND, execute(), SYNC]
  const end = oneOf<Message[]>(random, [[SYNC], [SYNC], [FLUSH], [FLUSH, FLUSH], []])
  const data = [
    createMessage(CLIENT.CopyData, oneOf(random, ['1\n', '2\n', 'bad\n'])),
    oneOf(random, [createMessage(CLIENT.CopyDone, ''), createMessage(CLIENT.CopyFail, 'no\0')]),
  ]
  // Like drivers, it ends an extended query before it sends a simple one.
  return oneOf<Message[]>(random, [
    [SYNC, query(sql)],
    [SYNC, query(`${sql}; ${oneOf(random, STATEMENTS)}`)],
    [parse(sql), BIND, execute(), ...end],
    [parse(sql), BIND, execute(), parse('select 1'), BIND, execute(), ...end],
    [parse(sql), BIND, DESCRIBE, FLUSH, execute(1), FLUSH, execute(1), CLOSE, ...end],
    [parse(sql), createMessage(CLIENT.Describe, 'S\0'), ...end],
    [SYNC, query(COPY), ...data],
    [parse(COPY), BIND, execute(), ...end, ...data, SYNC],
    end,
  ])
}

/** Sends rounds of pipelined messages, and returns all that the client receives. */
async function record(url: string, seed: number): Promise<string[]> {
  const socket = new Socket()
  onTestFinished(() => void socket.destroy())
  const client = new Client({ connectionString: url, stream: () => socket })
  await client.on('error', () => undefined).connect()
  await client.query('create temp table numbers (n int); listen news')
  const received: string[] = []
  let onMarker: (() => void) | undefined
  onMessages(socket.removeAllListeners('data'), (messages) => {
    for (const { type, bytes } of messages) {
      // A notification contains the process id.
      received.push(type === SERVER.NotificationResponse ? type : bytes.toString('latin1'))
      if (bytes.includes(MARKER)) onMarker?.()
    }
  })
  const random = seededRandom(seed)
  for (let round = 0; round < 150; round += 1) {
    const ended = new Promise<void>((resolve) => (onMarker = resolve))
    send(socket, [SYNC, query('rollback')])
    for (let steps = between(random, 1, 6); steps > 0; steps -= 1) {
      send(socket, generateStep(random))
      if (random() < 0.3) await setImmediate()
    }
    send(socket, [SYNC, parse(MARKER), FLUSH])
    await ended
  }
  socket.destroy()
  return received
}

for (const [name, seed, gate] of [
  ['outside a case', 1, undefined],
  ['in a case', 2, {}],
  [
    'with an observer that delays',
    3,
    { observer: { before: () => setImmediate('send' as const), after: () => setImmediate() } },
  ],
] as const) {
  test(
    `${name}, a client gets the same messages as without the relay (seed ${seed})`,
    slowUnless(name === 'in a case'),
    async () => {
      const expected = await record(server.url, seed)
      if (gate !== undefined) installGate(database, gate)
      expect(await record(database, seed)).toEqual(expected)
      expect(expected).toContain(SERVER.NotificationResponse)
    },
  )
}
