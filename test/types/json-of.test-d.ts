// oxlint-disable vitest/expect-expect -- the compiler asserts: it rejects a @ts-expect-error over a
// line that compiles
import { expectTypeOf, test } from 'vitest'
import { defineJob, defineOutbox, defineStream, jsonOf, typed } from '../../src/define.ts'
import type {
  HookInput,
  InputOf,
  JobKind,
  JsonOf,
  ParsedOf,
  StoredInputOf,
} from '../../src/define.ts'
import type { MustBeJson, Schema, SchemaIn } from '../../src/define.ts'
import type { DataOf, MessageOf, ResultOf } from '../../src/define.ts'
import type { TestMill } from '../../src/testing/index.ts'
import type { Mill } from '../../src/mill.ts'

declare const mill: Mill
declare const kit: TestMill

declare class User {
  name: string
  joinedAt: Date
  // oxlint-disable-next-line no-unused-private-class-members -- only its type is tested
  private readonly secret: string
  greet(): string
}

interface Tree {
  at: Date
  children: Tree[]
}

type Nested = Date | Nested[] | { [key: string]: Nested }
type Value = string | null | ValueList | { [key: string]: Value | undefined }
interface ValueList extends Array<Value> {}

const remind = defineJob('remind', { input: jsonOf<{ at: Date }>() })

test('JsonOf is the type that JSON.parse returns', () => {
  expectTypeOf<JsonOf<{ at?: Date; end: Date | null; n: 1 | 2 }>>().toEqualTypeOf<{
    at?: string
    end: string | null
    n: 1 | 2
  }>()
  expectTypeOf<JsonOf<User>>().toEqualTypeOf<{ name: string; joinedAt: string }>()
  expectTypeOf<JsonOf<{ toJSON(): { at: Date } }>>().toEqualTypeOf<{ at: string }>()
  expectTypeOf<JsonOf<URL>>().toEqualTypeOf<string>()
  expectTypeOf<JsonOf<Buffer>>().toEqualTypeOf<{ type: 'Buffer'; data: number[] }>()
  expectTypeOf<JsonOf<(Date | undefined)[]>>().toEqualTypeOf<(string | null)[]>()
  expectTypeOf<JsonOf<[Date, number]>>().toEqualTypeOf<[string, number]>()
  expectTypeOf<JsonOf<Record<string, Date>>>().toEqualTypeOf<Record<string, string>>()
  expectTypeOf<JsonOf<{ meta: unknown; done?: () => void }>>().toEqualTypeOf<{ meta: unknown }>()
  expectTypeOf<JsonOf<{ is: 'a'; at: Date } | { is: 'b' }>>().toEqualTypeOf<
    { is: 'a'; at: string } | { is: 'b' }
  >()
})

test('recursive types compile', () => {
  expectTypeOf<JsonOf<Tree>['children'][number]['at']>().toEqualTypeOf<string>()
  defineJob('a', { input: jsonOf<{ tree: Tree; nested: Nested; value: Value }>() })
})

test('the caller passes T, and the handler gets its JSON', () => {
  expectTypeOf<InputOf<typeof remind>>().toEqualTypeOf<{ at: Date }>()
  expectTypeOf<ParsedOf<typeof remind>>().toEqualTypeOf<{ at: string }>()
  void mill.enqueue(remind, { at: new Date() })
  void mill.enqueueMany(remind, [{ at: new Date() }], ({ at }) => ({ at }))
  // @ts-expect-error not a Date
  void mill.enqueue(remind, { at: 5 })
  mill.worker().handle(remind, (input, run) => run.enqueue(remind, input))
})

test('the functions of a kind get the JSON, and merge may return either form', () => {
  defineJob('a', {
    input: jsonOf<{ at: Date }>(),
    dedup: ({ at }) => at,
    group: ({ at }) => at,
    merge(existing, incoming) {
      expectTypeOf(existing.input).toEqualTypeOf<{ at: string }>()
      return { input: existing.run > 0 ? incoming.input : { at: new Date() } }
    },
  })
})

test('a hook gets the JSON of the input', () => {
  const input = jsonOf<{ at: Date }>()
  const text = defineJob('text', { input: typed<HookInput<{ at: string }>>() })
  const same = defineJob('same', { input: jsonOf<HookInput<{ at: Date }>>() })
  const other = defineJob('other', { input: typed<HookInput<{ at: number }>>() })
  defineJob('a', { input, whenDead: text, whenCancelled: same })
  // @ts-expect-error it is a string
  defineJob('a', { input, whenDead: other })
})

test('what JSON.stringify cannot write, or writes empty, does not compile', () => {
  // @ts-expect-error it throws
  defineJob('a', { input: jsonOf<{ id: bigint }>() })
  // @ts-expect-error it would be empty
  defineJob('a', { input: jsonOf<{ tags: Set<string> }>() })
  // @ts-expect-error it would be empty
  defineJob('a', { input: jsonOf<Map<string, Date>[]>() })
  // @ts-expect-error it would be empty
  defineJob('a', { input: jsonOf<{ file: ArrayBuffer }>() })
  // @ts-expect-error it would be empty
  defineJob('a', { result: jsonOf<SharedArrayBuffer>() })
  // @ts-expect-error it would be empty
  defineJob('a', { input: jsonOf<DataView>() })
  // @ts-expect-error it would have no length
  defineJob('a', { input: jsonOf<{ embedding: Float32Array }>() })
  // @ts-expect-error typed still takes no Date
  defineJob('a', { input: typed<{ at: Date }>() })
})

test('a file that may be a string compiles, and so do fields that are named like those of bytes', () => {
  defineJob('a', { input: jsonOf<{ file: string | Uint8Array | ArrayBuffer | Buffer }>() })
  defineJob('a', { input: jsonOf<{ byteLength: number; byteOffset: number; at: Date }>() })
})

test('StoredInputOf differs from InputOf only with jsonOf, and generic code can treat it as the input', () => {
  const plain = defineJob('plain', { input: typed<{ n: readonly number[] }>() })
  expectTypeOf<StoredInputOf<typeof plain>>().toEqualTypeOf<InputOf<typeof plain>>()
  expectTypeOf<StoredInputOf<JobKind>>().toBeUnknown()
  expectTypeOf<StoredInputOf<typeof remind>>().toEqualTypeOf<{ at: string }>()
  expectTypeOf(<K extends JobKind>(input: StoredInputOf<K>): InputOf<K> => input).toBeFunction()
})

function define<S extends Schema>(
  input: S & MustBeJson<SchemaIn<S>, 'input'>,
  join: (a: SchemaIn<S>, b: SchemaIn<S>) => SchemaIn<S>,
): JobKind {
  return defineJob<'a', S>('a', { input, merge: (a, b) => ({ input: join(a.input, b.input) }) })
}

test('a generic function can still pass its schema on', () => {
  expectTypeOf(define).toBeFunction()
})

test('records, results, signals, messages and events are typed as they are read back', async () => {
  const dated = jsonOf<{ at: Date }>()
  type Read = { at: string }
  const kind = defineJob('a', { input: dated, result: dated, signals: { paid: dated } })
  mill.worker().handle(kind, async (input, run) => {
    expectTypeOf(await run.call(kind, input)).toEqualTypeOf<Read>()
    expectTypeOf(await run.waitFor('paid')).toEqualTypeOf<Read>()
    return run.number > 1 ? run.restart(input) : { at: new Date() }
  })
  void mill.jobs.signal(kind, 'id', 'paid', { at: new Date() })
  const job = await mill.jobs.get(kind, 'id')
  if (job?.state === 'completed') expectTypeOf([job.input, job.result]).toEqualTypeOf<Read[]>()
  expectTypeOf(await kit.enqueued(kind)).toEqualTypeOf<Read[]>()
  void kit.assertEnqueued(kind, { at: '2030' })
  const outbox = defineOutbox('a', { message: dated })
  expectTypeOf<MessageOf<typeof outbox>>().toEqualTypeOf<Read>()
  expectTypeOf(await kit.sent(outbox)).toEqualTypeOf<Read[]>()
  const stream = defineStream('a', { data: dated })
  expectTypeOf<DataOf<typeof stream>>().toEqualTypeOf<Read>()
})

async function read<K extends JobKind>(kind: K): Promise<[InputOf<K>[], ResultOf<K> | null]> {
  const job = await mill.jobs.get(kind, 'id')
  if (job === null) return [await kit.enqueued(kind), null]
  return [[job.input], job.state === 'completed' ? job.result : null]
}

test('generic code can still name what it reads InputOf and ResultOf', () => {
  expectTypeOf(read).toBeFunction()
})

test('an interface with a name and a message is JSON, and an error is not', () => {
  interface ContactForm {
    name: string
    message: string
  }
  interface DatedForm extends ContactForm {
    at: Date
  }
  defineJob('a', { input: typed<ContactForm>() })
  defineJob('a', { input: typed<{ forms: ContactForm[] }>() })
  expectTypeOf<JsonOf<DatedForm>>().toEqualTypeOf<{ name: string; message: string; at: string }>()
  // @ts-expect-error its fields are still checked
  defineJob('a', { input: typed<DatedForm>() })
  // @ts-expect-error it would be empty
  defineJob('a', { input: typed<{ error: Error }>() })
  // @ts-expect-error so would a subclass
  defineJob('a', { input: typed<TypeError | null>() })
})
