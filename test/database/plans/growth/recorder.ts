import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Client } from 'pg'
import type { Engine, Query, Queryable, Row, Session } from '../../../../src/database/database.ts'
import { createNamespace } from '../../../../src/database/namespace.ts'
import { definedStatements, render } from '../../../../src/database/statement.ts'
import { DatabaseError } from '../../../../src/errors.ts'

/** A statement as a client sent it, and what the tables held just before. */
export interface Sample {
  readonly scenario: string
  readonly query: Query
  /** Whether its session prepares statements, and so may keep an old plan. */
  readonly isPrepared: boolean
  /** For each table its rows as an array literal, or null. */
  readonly tables: Row
}

/** Records what the clients on its engines send. */
export interface Recorder {
  readonly samples: readonly Sample[]
  /** The name under which samples are recorded. Null: none are. */
  scenario: string | null
  wrap(engine: Engine): Engine
  /** A transaction of the application, for `mill.in`. */
  borrow(client: Client): { query(text: string, values: unknown[]): Promise<unknown> }
  /** The next statement or commit that matches takes effect, but its response is lost. */
  loseResponse(matches: RegExp | 'commit'): void
  /** Resolves when no statement is running, and none follows from the last ones. */
  idle(): Promise<void>
}

// Of one statement in one scenario.
const MAX_SAMPLES = 4

/** Whether the text reads or writes tables of Millrace, and has a plan. */
export function usesTables(text: string): boolean {
  return /^(with|select|insert|update|delete)\b/.test(text) && /\bmillrace"?\./.test(text)
}

export async function createRecorder(sql: Client): Promise<Recorder> {
  const snapshot = await snapshotQuery(sql)
  const samples: Sample[] = []
  const shapes = new Set<string>()
  const running = new Set<Promise<unknown>>()
  let started = 0
  let toLose: RegExp | 'commit' | undefined

  function track<T>(work: Promise<T>): Promise<T> {
    const ended: Promise<unknown> = work.catch(() => {}).then(() => running.delete(ended))
    running.add(ended)
    started += 1
    return work
  }

  // The snapshot is read on the same session, so it has what an open transaction has written.
  async function record(on: Queryable, query: Query, isPrepared: boolean): Promise<readonly Row[]> {
    const { scenario } = recorder
    const needsSample = (): boolean =>
      samples.filter((each) => each.scenario === scenario && each.query.name === query.name)
        .length < MAX_SAMPLES
    if (scenario === null || !usesTables(query.text) || !needsSample()) return on.query(query)
    const [[tables = {}], rows] = await Promise.all([on.query(snapshot), on.query(query)])
    const shape = shapeOf(query, rows, isPrepared)
    if (!shapes.has(shape) && needsSample()) {
      shapes.add(shape)
      samples.push({ scenario, query, isPrepared, tables })
    }
    return rows
  }

  async function send(on: Queryable, query: Query, isPrepared: boolean): Promise<readonly Row[]> {
    const isLost = toLose instanceof RegExp && toLose.test(query.text.replaceAll('"', ''))
    if (isLost) toLose = undefined
    const rows = await record(on, query, isPrepared && query.isUnprepared !== true)
    if (isLost) throw lostResponse(query.name)
    return rows
  }

  function recording<T extends Queryable>(on: T, isPrepared: boolean): T {
    return overriding<Queryable, T>(on, { query: (query) => track(send(on, query, isPrepared)) })
  }

  function recordingSession(session: Session, isPrepared: boolean): Session {
    return overriding<Session, Session>(recording(session, isPrepared), {
      async transaction(work) {
        const isLost = toLose === 'commit'
        if (isLost) toLose = undefined
        const result = await track(session.transaction((tx) => work(recording(tx, isPrepared))))
        if (isLost) throw lostResponse('commit')
        return result
      },
    })
  }

  const recorder: Recorder = {
    samples,
    scenario: null,
    wrap: (engine) =>
      overriding<Engine, Engine>(engine, {
        connect: async (options) =>
          recordingSession(await track(engine.connect(options)), options.prepare ?? true),
        listen: (channel, handlers) => track(engine.listen(channel, handlers)),
      }),
    borrow: (client) => ({
      // Without it, statements check their transaction's id, and cannot be replayed.
      getTransactionStatus: () => 'T',
      async query(text, values) {
        const query = { name: nameOf(text), text, values: values.map(toValue) }
        return record(queryableOf(client), query, false)
      },
    }),
    loseResponse(matches) {
      toLose = matches
    },
    async idle() {
      for (let seen = -1; seen !== started || running.size > 0;) {
        seen = started
        await Promise.all(running)
        // The round trip gives notifications time to arrive. Timers without a delay need a turn each.
        await sql.query('select')
        for (let turn = 0; turn < 5; turn += 1) await nextTurn()
      }
    },
  }
  return recorder
}

async function snapshotQuery(sql: Client): Promise<Query> {
  const { rows } = await sql.query<{ name: string }>(
    `select tablename as name from pg_tables where schemaname = 'millrace' and tablename <> 'migrations'`,
  )
  const columns = rows.map(
    ({ name }) => `(select array_agg(t)::text from millrace.${name} t) as ${name}`,
  )
  return { name: 'snapshot', text: `select ${columns.join(', ')}`, values: [] }
}

// Ids of jobs, names of workers, times and durations.
const INCIDENTAL = /[0-9A-Z]{26}|[\w.-]+:\d+:\w+|\d{4}-\d\d-\d\dT[\d:.]+Z|\d{13,}|\d+\.\d+/g

/** The same for two calls with the same values and results. Only the first of them is kept, to save time. */
function shapeOf({ name, values }: Query, rows: readonly Row[], isPrepared: boolean): string {
  return JSON.stringify([name, isPrepared, values, rows])
    .slice(0, 20_000)
    .replaceAll(INCIDENTAL, '')
}

function nameOf(text: string): string {
  const namespace = createNamespace()
  return definedStatements().find((each) => render(each, namespace) === text)?.name ?? text
}

function toValue(value: unknown): Query['values'][number] {
  return value === null || typeof value === 'string' ? value : JSON.stringify(value)
}

function queryableOf(client: Client): Queryable {
  return { query: async ({ text, values }) => (await client.query<Row>(text, [...values])).rows }
}

function lostResponse(statement: string): DatabaseError {
  const facts = { sqlstate: null, statement, retryable: true, outcomeUnknown: true }
  return new DatabaseError('the test dropped the response', facts)
}

// Engines and sessions have private fields, so their other methods must be called on the original.
function overriding<Base extends object, T extends Base>(target: T, overrides: Partial<Base>): T {
  return new Proxy(target, {
    get(_target, key) {
      const value: unknown = Reflect.get(Object.hasOwn(overrides, key) ? overrides : target, key)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
