import { duration } from '../../index.ts'
import type { FailureGroup } from '../../index.ts'
import type { FailureAnswer, FailuresAnswer } from '../api-types/overview.ts'
import type { Board, Routes } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { groupName } from './stored-error.ts'

const SELDOM = 10_000

export const failuresRoutes: Routes = {
  'GET failures': {
    does: 'look',
    async answer({ parameters }, board) {
      parameters.only('last', 'kind')
      const last = duration(parameters.text('last') ?? '1h')
      const kind = parameters.text('kind')
      const key = JSON.stringify(['failures', last, kind])
      return board.looks.look({ key, least: SELDOM }, () => readFailures(board, { last, kind }))
    },
  },
}

interface FailuresWanted {
  readonly last: number
  readonly kind: string | undefined
}

async function readFailures(
  { mill, redaction }: Board,
  wanted: FailuresWanted,
): Promise<Omit<FailuresAnswer, 'at' | 'refresh'>> {
  const { from, until, isComplete, groups } = await mill.jobs.failures(wanted)
  return {
    from: from.toISOString(),
    until: until.toISOString(),
    isComplete,
    groups: groups.map((group) => failureAnswer(group, redaction)),
  }
}

export function failureAnswer(group: FailureGroup, redaction: Redaction): FailureAnswer {
  return {
    kind: group.kind,
    error: { ...redaction.error(group.error, group.kind), group: groupName(group) },
    runs: group.runs,
    dead: group.dead,
    retrying: group.retrying,
    firstAt: group.firstAt.toISOString(),
    lastAt: group.lastAt.toISOString(),
    example: group.example,
    frame: group.frame,
    trend: group.trend,
  }
}
