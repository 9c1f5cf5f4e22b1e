import type { QueueRecord } from '../../index.ts'
import type { NextAnswer, QueueAnswer, QueuesAnswer } from '../api-types/operations.ts'
import { saidBy } from '../route.ts'
import type { Board, Routes } from '../route.ts'
import { jobAnswer, timeOrNull } from './job-answer.ts'
import { kindAnswers } from './kind-answers.ts'

const MOST_NEXT = 200

export const queuesRoutes: Routes = {
  'GET queues': {
    does: 'look',
    async answer({ parameters }, board) {
      parameters.only()
      return board.looks.look({ key: 'queues' }, () => readQueues(board))
    },
  },
  'GET queues/next': {
    does: 'look',
    async answer({ parameters }, { looks, mill, redaction }) {
      parameters.only('queue', 'limit')
      const queue = parameters.required('queue')
      const limit = parameters.count('limit', MOST_NEXT) ?? 50
      const key = JSON.stringify(['next', queue, limit])
      return looks.look({ key }, async (): Promise<Omit<NextAnswer, 'at' | 'refresh'>> => {
        const jobs = await mill.queues.next(queue, { limit })
        return { jobs: jobs.map((job) => jobAnswer(job, redaction)) }
      })
    },
  },
  'POST queues/pause': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why')
      await mill.queues.pause(parameters.required('queue'), saidBy(call))
      return {}
    },
  },
  'POST queues/resume': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why')
      await mill.queues.resume(parameters.required('queue'), saidBy(call))
      return {}
    },
  },
  'POST queues/defaults': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why', 'defaults')
      const defaults = parameters.object('defaults') ?? {}
      await mill.queues.set(parameters.required('queue'), defaults, saidBy(call))
      return {}
    },
  },
}

async function readQueues({
  mill,
  numbers,
}: Board): Promise<Omit<QueuesAnswer, 'refresh' | 'at'> & { readonly at: Date }> {
  const { at } = await numbers.stats.get()
  const queues = await mill.queues.list()
  return { at, queues: queues.map((each) => queueAnswer(each)), kinds: await kindAnswers(numbers) }
}

function queueAnswer({ paused: _paused, pausedSince, ...others }: QueueRecord): QueueAnswer {
  return { ...others, pausedSince: timeOrNull(pausedSince) }
}
