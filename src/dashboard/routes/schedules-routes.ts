import type { ScheduleOverview } from '../../index.ts'
import type { CopiedAnswer } from '../api-types/requests.ts'
import type { ScheduleAnswer, SchedulesAnswer } from '../api-types/operations.ts'
import { saidBy } from '../route.ts'
import type { Board, Routes } from '../route.ts'
import { jobAnswer, timeOrNull } from './job-answer.ts'

/**
 * With more schedules than this, the list has only the next time of each, and no last job. Pass `name` for
 * the details of one.
 */
const DETAILED = 100

export const schedulesRoutes: Routes = {
  'GET schedules': {
    does: 'look',
    async answer({ parameters }, board) {
      parameters.only('name')
      const name = parameters.text('name')
      const key = JSON.stringify(['schedules', name])
      return board.looks.look({ key }, () => readSchedules(board, name))
    },
  },
  'POST schedules/pause': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('name', 'why')
      await mill.schedules.pause(parameters.required('name'), saidBy(call))
      return {}
    },
  },
  'POST schedules/resume': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('name', 'why')
      await mill.schedules.resume(parameters.required('name'), saidBy(call))
      return {}
    },
  },
  'POST schedules/run': {
    does: 'change',
    async answer(call, { mill }): Promise<CopiedAnswer> {
      const { parameters } = call
      parameters.only('name', 'why')
      const { id } = await mill.schedules.runNow(parameters.required('name'), saidBy(call))
      return { id }
    },
  },
}

async function readSchedules(
  board: Board,
  name: string | undefined,
): Promise<Omit<SchedulesAnswer, 'at' | 'refresh'>> {
  const all = await board.mill.schedules.list()
  const wanted = name === undefined ? all : all.filter((each) => each.name === name)
  const shown =
    wanted.length <= DETAILED
      ? await board.mill.schedules.overview(wanted.map((each) => each.name))
      : wanted.map((each) => ({
          ...each,
          next: each.nextFireAt === null ? [] : [each.nextFireAt],
          lastJob: null,
        }))
  return { schedules: shown.map((each) => scheduleAnswer(each, board)) }
}

function scheduleAnswer(schedule: ScheduleOverview, { redaction }: Board): ScheduleAnswer {
  const { name, kind, queue, cron, everyMs, timezone, catchUp, overlap, paused, lastJob } = schedule
  const next = paused ? [] : schedule.next
  return {
    name,
    kind,
    queue,
    cron,
    everyMs,
    timezone,
    overlap,
    isPaused: paused,
    catchUp: typeof catchUp === 'string' ? catchUp : `all, at most ${catchUp.all}`,
    next: next.map((time) => time.toISOString()),
    lastFireAt: timeOrNull(schedule.lastFireAt),
    lastJob: lastJob === null ? null : jobAnswer(lastJob, redaction),
  }
}
