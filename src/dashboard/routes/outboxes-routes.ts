import { UnknownJobError } from '../../errors.ts'
import type { HaltedKey } from '../../index.ts'
import type { HaltedAnswer, OutboxesAnswer } from '../api-types/operations.ts'
import { saidBy } from '../route.ts'
import type { Board, Call, Routes } from '../route.ts'
import { kindAnswers } from './kind-answers.ts'

/** `mill.outboxes.halted` stops counting at this number. */
const MOST_WAITING = 1_000
/** How many of the halted keys are shown with the error of their dead message. */
const DETAILED = 100

export const outboxesRoutes: Routes = {
  'GET outboxes': {
    does: 'look',
    async answer(call, board) {
      call.parameters.only()
      const key = `outboxes ${call.seesPayloads}`
      return board.looks.look({ key }, () => readOutboxes(call, board))
    },
  },
  'POST outboxes/skip': {
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('outbox', 'id', 'why')
      const id = parameters.required('id')
      const halted = await mill.outboxes.halted(parameters.required('outbox'))
      const found = halted.find((each) => each.id === id)
      if (found === undefined) throw new UnknownJobError(id)
      const skipped = await mill.outboxes.skip(found.outbox, found.key, saidBy(call))
      return { skipped: skipped !== null }
    },
  },
}

async function readOutboxes(
  call: Call,
  board: Board,
): Promise<Omit<OutboxesAnswer, 'at' | 'refresh'>> {
  const outboxes = await board.mill.outboxes.list()
  const halted = await board.mill.outboxes.halted()
  const names = new Set(outboxes.map(({ outbox }) => outbox))
  const kinds = await kindAnswers(board.numbers)
  const answers = halted.map((each, index) => haltedAnswer(each, call, { board, index }))
  return {
    halted: await Promise.all(answers),
    outboxes,
    kinds: kinds.filter(({ kind }) => names.has(kind)),
  }
}

async function haltedAnswer(
  { outbox, key, id, deadSince, waiting }: HaltedKey,
  { seesPayloads }: Call,
  { board, index }: { readonly board: Board; readonly index: number },
): Promise<HaltedAnswer> {
  const job = index < DETAILED ? await board.mill.jobs.get(id) : null
  const error = job?.state === 'dead' ? job.error : null
  return {
    outbox,
    id,
    key: seesPayloads ? key : null,
    deadSince: deadSince.toISOString(),
    waiting: { value: waiting, exact: waiting < MOST_WAITING },
    error: error === null ? null : board.redaction.error(error, outbox),
  }
}
