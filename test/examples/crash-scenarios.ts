import { Injectable } from '@nestjs/common'
import { Handle } from 'millrace/nestjs'
import { crashPoint } from 'millrace/testing'
import type { CrashMill } from 'millrace/testing'
import { expect } from 'vitest'
import { fakeService } from '../support/fake-service.ts'
import { loadCode } from '../docs/crashes/load.ts'
import {
  abortable,
  assertAtLeastOnce,
  finish,
  outputOf,
  providerHandlers,
} from '../docs/crashes/scenario.ts'
import type { Scenario, Workflow } from '../docs/crashes/scenario.ts'

export const EXAMPLE_SCENARIOS: readonly Scenario[] = [
  {
    title: 'the published report is whole, and is what the reader approved',
    at: ['examples/ai-report/report.ts'],
    async run(mill, load) {
      const write = fakeService('write')
      const code = load({
        model: null,
        APICallError: { isInstance: () => false },
        streamText: fakeStreamText(),
        writeFile: (_path: string, text: string) => write(text),
      })
      const { id } = await mill.enqueue(code.get('report'), { owner: 'ada', messages: [] })
      await mill.drain(code.handlers(), { for: '1d' })
      expect(write.applied).toEqual([])
      await mill.signal(code.get<Workflow>('report'), id, 'approved', undefined)
      await finish(mill, code.handlers())
      const text = String(write.applied[0])
      expect(text).toMatch(/^Draft \d$/)
      assertAtLeastOnce(write.applied, [text])
      expect(await outputOf(mill, id)).toEqual([
        { type: 'text', text: 'Draft ' },
        { type: 'text', text: text.at(-1) },
        { type: 'review' },
      ])
    },
  },
  {
    title: 'the charge is noted',
    at: ['examples/history-and-retention.ts'],
    async run(mill, load) {
      const code = load({ isBankOpen: true })
      const { id } = await mill.enqueue(code.get('charge'), { cents: 4200 })
      await finish(mill, code.handlers())
      expect(await notesOf(mill, id)).toContain('charged 42')
    },
  },
  {
    title: 'the welcome is noted',
    at: ['examples/servers/signup.ts'],
    async run(mill, load) {
      const code = load()
      const { id } = await mill.enqueue(code.get('welcome'), { email: 'ada@example.org' })
      await finish(mill, code.handlers())
      expect(await notesOf(mill, id)).toContain('sent to ada@example.org')
    },
  },
  {
    title: 'the welcome is noted',
    at: ['examples/monorepo/worker/main.ts'],
    async run(mill, load) {
      const welcome = loadCode(['examples/monorepo/jobs/index.ts']).get('welcome')
      const code = load({ welcome })
      const { id } = await mill.enqueue(code.get('welcome'), { email: 'ada@example.org' })
      await finish(mill, code.handlers())
      expect(await notesOf(mill, id)).toContain('sent to ada@example.org')
    },
  },
  {
    title: 'the welcome is noted',
    at: ['examples/nestjs/src/mail.service.ts'],
    async run(mill, load) {
      const welcome = loadCode(['examples/nestjs/src/jobs.ts']).get('welcome')
      const code = load({ welcome, Injectable, Handle })
      const { id } = await mill.enqueue(code.get('welcome'), { email: 'ada@example.org' })
      await finish(mill, await providerHandlers(code, 'MailService'))
      expect(await notesOf(mill, id)).toContain('sent to ada@example.org')
    },
  },
]

async function notesOf(mill: CrashMill, id: string): Promise<unknown[]> {
  const notes = []
  for await (const { note } of mill.jobs.journal(id)) notes.push(note)
  return notes
}

/** Like the `ai` package, it reports an error or an abort as a part. Each answer differs. */
function fakeStreamText() {
  let calls = 0
  return ({ abortSignal }: { abortSignal: AbortSignal }) => {
    calls += 1
    const message = { role: 'assistant', content: '' }
    async function* stream() {
      try {
        for (const text of ['Draft ', String(calls)]) {
          await abortable(abortSignal, () => crashPoint('before a token'))
          message.content += text
          yield { type: 'text-delta', text }
        }
        abortSignal.throwIfAborted()
      } catch (error) {
        yield { type: abortSignal.aborted ? 'abort' : 'error', error }
      }
    }
    return { stream: stream(), responseMessages: Promise.resolve([message]) }
  }
}
