import { Inject } from '@nestjs/common'
import { REQUEST } from '@nestjs/core'
import { defineJob, InvalidOptionError, typed } from 'millrace'
import type { Batch, BatchJob } from 'millrace'
import { Handle, HandleMany, MillraceModule } from 'millrace/nestjs'
import { expect, test } from 'vitest'
import { freshOptions, start } from './start.ts'

const index = defineJob('index', {
  input: typed<number>(),
  result: typed<string>(),
  retry: { failures: 1 },
})
type Jobs = readonly BatchJob<typeof index>[]
const batching = { size: 3, within: '1m' } as const

class Indexer {
  readonly prefix = 'of'
  @HandleMany(index, batching)
  async add(jobs: Jobs, { group }: Batch): Promise<(string | Error)[]> {
    return jobs.map(({ input }) =>
      input === 2 ? new Error('refused') : `${this.prefix} ${jobs.length} ${group}`,
    )
  }
}

class PerBatch {
  @Inject(REQUEST) readonly request!: { jobs: Jobs; batch: Batch }
  @HandleMany(index, batching)
  add(): (string | Error)[] {
    const { jobs, batch } = this.request
    return jobs.map(({ input }) =>
      input === 2 ? new Error('refused') : `of ${jobs.length} ${batch.group}`,
    )
  }
}

test.each([
  ['a provider', Indexer],
  ['a provider that is created for each batch', PerBatch],
])(
  'the method of %s gets a batch, and decides for each job',
  { tags: ['slow'] },
  async (_what, provider) => {
    const { mill } = await start({
      imports: [MillraceModule.forRoot(await freshOptions())],
      providers: [provider],
    })
    const jobs = await Promise.all([1, 2, 3].map((n) => mill.enqueue(index, n, { group: 'acme' })))
    expect(await Promise.all(jobs.map(({ id }) => mill.jobs.wait(id)))).toMatchObject([
      { result: 'of 3 acme' },
      { state: 'dead', error: { message: 'refused' } },
      { result: 'of 3 acme' },
    ])
  },
)

test(
  'a kind cannot have a handler for batches and one for single jobs',
  { tags: ['slow'] },
  async () => {
    class Single {
      @Handle(index)
      add(): string {
        return ''
      }
    }
    const imports = [MillraceModule.forRoot(await freshOptions())]
    await expect(start({ imports, providers: [Indexer, Single] })).rejects.toThrow(
      'Indexer.add in AppModule and Single.add in AppModule',
    )
  },
)

test('a wrong use of the decorator does not compile, or throws where the class is defined', () => {
  expect(() => HandleMany(index, { size: 0 })).toThrow(InvalidOptionError)
  // @ts-expect-error the size is required
  expect(() => HandleMany(index)).toThrow(InvalidOptionError)
  class Wrong {
    // @ts-expect-error the method gets a list
    @HandleMany(index, batching)
    single(input: number): string[] {
      return [String(input)]
    }
    // @ts-expect-error each job needs a result
    @HandleMany(index, batching)
    nothing(_jobs: Jobs): void {}
  }
  expect(Wrong).toBeDefined()
})
