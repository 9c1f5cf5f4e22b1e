// @module-tag slow
import { Controller, Inject, Injectable, Scope } from '@nestjs/common'
import type { ModuleMetadata } from '@nestjs/common'
import { REQUEST } from '@nestjs/core'
import { defineJob, defineOutbox, InvalidOptionError, typed } from 'millrace'
import type { Delivery, MiddlewareContext } from 'millrace'
import { Deliver, Handle, MillraceModule } from 'millrace/nestjs'
import { expect, test } from 'vitest'
import { freshOptions, start } from './start.ts'

const scale = defineJob('scale', {
  input: typed<number>(),
  result: typed<number>(),
  retry: { failures: 1 },
})

class Doubler {
  factor = 2
  @Handle(scale)
  run(input: number): number {
    return input * this.factor
  }
}

@Controller()
class Inheriting extends Doubler {}

class Redecorated extends Doubler {
  @negated
  @Handle(scale, { concurrency: 1 })
  override run(input: number): number {
    return input
  }
}

class PerRequest {
  @Inject(REQUEST) readonly request!: MiddlewareContext
  sum = 0
  @Handle(scale)
  run(): number {
    return (this.sum += Number(this.request.input))
  }
}

@Injectable({ scope: Scope.TRANSIENT })
class Transient extends Doubler {}

const aliases = [
  { provide: 'alias', useExisting: Doubler },
  { provide: 'same', inject: [Doubler], useFactory: (doubler: Doubler) => doubler },
  { provide: 'nothing', useValue: null },
]

test.each<readonly [what: string, metadata: ModuleMetadata, results: readonly number[]]>([
  ['a provider with several tokens', { providers: [...aliases, Doubler] }, [2, 4]],
  [
    'the result of a factory',
    { providers: [{ provide: 'made', useFactory: () => new Doubler() }] },
    [2, 4],
  ],
  ['a controller that inherits it', { controllers: [Inheriting] }, [2, 4]],
  ['a subclass, inside another decorator', { providers: [Redecorated] }, [-1, -2]],
  ['a provider that is created for each run', { providers: [PerRequest] }, [1, 2]],
  ['a transient provider', { providers: [Transient] }, [2, 4]],
])('the worker calls the method of %s', async (_what, metadata, results) => {
  const { mill } = await start({
    imports: [MillraceModule.forRoot(await freshOptions())],
    ...metadata,
  })
  const jobs = await mill.enqueueMany(scale, [1, 2])
  const ended = await Promise.all(jobs.map(({ id }) => mill.jobs.wait(id)))
  expect(ended).toMatchObject(results.map((result) => ({ result })))
})

test('a method delivers the messages of an outbox', async () => {
  const webhooks = defineOutbox('webhooks', { message: typed<string>() })
  class Sender {
    readonly sent: string[] = []
    @Deliver(webhooks)
    send(message: string, { id }: Delivery): void {
      this.sent.push(message, id)
    }
  }
  const { app, mill } = await start({
    imports: [MillraceModule.forRoot(await freshOptions())],
    providers: [Sender],
  })
  const { id } = await mill.send(webhooks, 'paid')
  await expect.poll(() => app.get(Sender).sent).toEqual(['paid', id])
})

test('two handlers of a kind are rejected, with both locations', async () => {
  const imports = [
    MillraceModule.forRoot(await freshOptions()),
    { module: class OtherModule {}, providers: [Doubler] },
  ]
  await expect(start({ imports, providers: [Doubler] })).rejects.toThrow(
    'Doubler.run in AppModule and Doubler.run in OtherModule',
  )
})

test('a wrong use of the decorator does not compile, or throws where the class is defined', () => {
  expect(() => Handle(scale, { concurrency: 0 })).toThrow(InvalidOptionError)
  // @ts-expect-error a name is not a kind
  expect(() => Handle('scale')).toThrow('defineJob')
  expect(() => {
    class Wrong {
      // @ts-expect-error the input is a number
      @Handle(scale)
      input(text: string): number {
        return text.length
      }
      // @ts-expect-error the input may be any number
      @Handle(scale)
      narrow(one: 1): number {
        return one
      }
      // @ts-expect-error the result is a number
      @Handle(scale)
      async result(): Promise<string> {
        return ''
      }
      @Handle(scale)
      static run(): number {
        return 0
      }
    }
    return Wrong
  }).toThrow('not static')
})

function negated(_prototype: object, _method: string, descriptor: PropertyDescriptor): void {
  const original: (input: number) => number = descriptor.value
  descriptor.value = (input: number) => -original(input)
}
