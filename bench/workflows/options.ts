import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseCount, parseChoices, parsePositive } from '../compare/options.ts'
import { PARTS, SYSTEMS } from './parts.ts'
import type { Part, System } from './parts.ts'

export interface WorkflowOptions {
  readonly parts: readonly Part[]
  readonly systems: readonly System[]
  readonly rounds: number
  /** A factor for all counts and durations. */
  readonly scale: number
  /** The absolute path of Absurd's schema. */
  readonly absurdSql: string | null
  readonly json: boolean
}

export const WORKFLOWS_USAGE: string = `usage: npm run bench -- workflows [options]    against DBOS, Absurd, Vercel Workflow and BullMQ

  --only <part,part>      of ${PARTS.join(', ')} (all)
  --peers <name,name>     of ${SYSTEMS.join(', ')} (all); Millrace always runs
  --rounds <n>            medians are shown (3)
  --scale <n>             a factor for all counts and durations (1); below 1 nothing is warmed up well
  --absurd-sql <file>     sql/absurd.sql from Absurd's repository; without it Absurd is left out
  --json                  every sample as one JSON document
`

export function workflowOptions(args: readonly string[]): WorkflowOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', default: PARTS.join(',') },
      peers: { type: 'string', default: SYSTEMS.join(',') },
      rounds: { type: 'string', default: '3' },
      scale: { type: 'string', default: '1' },
      'absurd-sql': { type: 'string' },
      json: { type: 'boolean', default: false },
    },
  })
  return {
    parts: parseChoices('--only', values.only, PARTS),
    systems: parseChoices('--peers', values.peers, SYSTEMS),
    rounds: parseCount('--rounds', values.rounds),
    scale: parsePositive('--scale', values.scale),
    absurdSql: values['absurd-sql'] === undefined ? null : schemaPath(values['absurd-sql']),
    json: values.json,
  }
}

function schemaPath(raw: string): string {
  if (statSync(raw, { throwIfNoEntry: false })?.isFile()) return resolve(raw)
  throw new RangeError(
    `--absurd-sql got "${raw}", which is not a file: expected the path of absurd.sql`,
  )
}
