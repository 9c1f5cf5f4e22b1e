import { UnknownJobError } from '../../errors.ts'
import { defineJob, JsonText, typed } from '../../index.ts'
import type { JobSummary, Mill } from '../../index.ts'
import type { ChangedAnswer, ChildrenAnswer } from '../api-types/jobs.ts'
import type { Look } from '../api-types/values.ts'
import type { Board, Call, Routes } from '../route.ts'
import { jobAnswer } from './job-answer.ts'
import { readSteps } from './step-answers.ts'

const CHILDREN = 10

export const workflowRoutes: Routes = {
  'GET jobs/<id>/steps': {
    does: 'read',
    async answer(call, board) {
      const { parameters } = call
      parameters.only('cursor', 'limit', 'order', 'full')
      return readSteps(call, board, {
        order: parameters.oneOf('order', ['newest', 'oldest']),
        limit: parameters.count('limit', 200),
        cursor: parameters.text('cursor'),
        isWhole: parameters.flag('full'),
        kind: await kindOf(board.mill, call.id),
      })
    },
  },
  'GET jobs/<id>/children': {
    does: 'look',
    async answer({ id, parameters }, board) {
      parameters.only()
      return board.looks.look({ key: `children ${id}` }, () => readChildren(id, board))
    },
  },
  'POST jobs/signal': { does: 'change', answer: sendSignal },
}

async function kindOf(mill: Mill, id: string): Promise<string> {
  const job = await mill.jobs.get(id, { text: true })
  if (job === null) throw new UnknownJobError(id)
  return job.kind
}

// If the records of many children were deleted, a search for the others could be slow.
const SEARCH = { bodies: false, within: '100ms' } as const

async function readChildren(
  parent: string,
  { mill, redaction }: Board,
): Promise<Omit<ChildrenAnswer, keyof Look>> {
  const page = await mill.jobs.list({ parent }, { ...SEARCH, limit: CHILDREN }).page()
  const items = []
  for (const job of page.items.toReversed()) {
    items.push({ ...jobAnswer(job, redaction), hasChildren: await hasChildren(mill, job) })
  }
  return { items, hasMore: page.next !== null }
}

async function hasChildren(mill: Mill, { id, run }: JobSummary): Promise<boolean> {
  if (run === 0) return false
  const { items, next } = await mill.jobs.list({ parent: id }, { ...SEARCH, limit: 1 }).page()
  return items.length > 0 || next !== null
}

/** The dashboard does not know the signals of the kind. The worker checks the data when it reads it. */
async function sendSignal({ parameters }: Call, { mill }: Board): Promise<ChangedAnswer> {
  parameters.only('id', 'name', 'data', 'signalId')
  const id = parameters.required('id')
  const name = parameters.required('name')
  const text = parameters.text('data')
  const [declared = ''] = name.split(':')
  const kind = defineJob(await kindOf(mill, id), { signals: { [declared]: typed<unknown>() } })
  const data = text === undefined ? undefined : new JsonText(text)
  const options = { id: parameters.text('signalId') }
  return { ...(await mill.jobs.signal(kind, id, name, data, options)), next: null }
}
