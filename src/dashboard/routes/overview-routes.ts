import { sum } from '../../core/numbers.ts'
import type { OverviewAnswer, RatesAnswer } from '../api-types/overview.ts'
import type { Rates } from '../../index.ts'
import type { Board, Routes } from '../route.ts'
import { failureAnswer } from './failures-routes.ts'
import { findingAnswer } from './finding-answer.ts'
import { timeOrNull } from './job-answer.ts'
import { kindAnswers, numbersAnswer } from './kind-answers.ts'

export const overviewRoutes: Routes = {
  'GET overview': {
    does: 'look',
    async answer({ parameters }, board) {
      parameters.only()
      return board.looks.look({ key: 'overview' }, () => readOverview(board))
    },
  },
  'GET doctor': {
    does: 'look',
    async answer({ parameters }, { looks, mill, settings: { targets } }) {
      parameters.only()
      return looks.look({ key: 'doctor', least: 30_000 }, async () => {
        const { findings, ...others } = await mill.health.diagnose({ targets })
        return { ...others, findings: findings.map((each) => findingAnswer(each)) }
      })
    },
  },
}

type Answered = Omit<OverviewAnswer, 'at' | 'refresh'> & { readonly at: Date }

async function readOverview({ mill, numbers, redaction }: Board): Promise<Answered> {
  const stats = await numbers.stats.get()
  const queues = await mill.queues.list()
  const [rates, failures, attention, kinds] = await Promise.all([
    numbers.rates.get(),
    numbers.failures.get(),
    numbers.attention.get(),
    kindAnswers(numbers),
  ])
  return {
    at: stats.at,
    attention: attention.map((each) => findingAnswer(each)),
    total: numbersAnswer(stats.total),
    workers: stats.workers,
    nextRetryAt: timeOrNull(stats.total.nextRetryAt),
    nextScheduledAt: timeOrNull(stats.total.nextScheduledAt),
    deadInLastHour: { value: sum(rates.total.dead), exact: true },
    rates: ratesAnswer(rates),
    failures: failures.groups.slice(0, 5).map((group) => failureAnswer(group, redaction)),
    kinds,
    pausedQueues: queues.filter(({ paused }) => paused).map(({ queue }) => queue),
  }
}

function ratesAnswer({ from, everyMs, total: { completed, failed } }: Rates): RatesAnswer {
  return { from: from.toISOString(), everyMs, completed, failed }
}
