import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { parseCount, parseChoices, parsePositive } from '../compare/options.ts'
import { SYSTEMS } from './case.ts'
import type { Case, System } from './case.ts'
import { CASES } from './cases.ts'
import { createSoakCase } from './soak.ts'

export interface ProductionOptions {
  readonly cases: readonly Case[]
  readonly contenders: readonly Contender[]
  readonly rounds: number
  readonly backlog: number
  readonly json: boolean
}

export interface Contender {
  readonly name: string
  readonly system: System
  /** What a client of Millrace imports. */
  readonly build: string
}

export const BEFORE = 'millrace before'
const NAMES = CASES.map(({ name }) => name)

export const PRODUCTION_USAGE: string = `usage: npm run bench -- production [options]    keys, caps, transactions, fleets and round trips

  --only <name,name>      of the cases below (all but soak)
  --peers <name,name>     of ${SYSTEMS.join(', ')} (all)
  --before <path>         a built checkout, which runs as "${BEFORE}"
  --rounds <n>            medians are shown (3)
  --backlog <n>           waiting jobs in keyed-backlog and delayed (1000000)
  --minutes <n>           how long soak lasts (20)
  --json                  every sample and goal as one JSON document

${[...CASES, createSoakCase(20)].map(({ name, title }) => `  ${name.padEnd(24)}${title}`).join('\n')}
`

export function productionOptions(args: readonly string[]): ProductionOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', default: NAMES.join(',') },
      peers: { type: 'string', default: SYSTEMS.join(',') },
      before: { type: 'string' },
      rounds: { type: 'string', default: '3' },
      backlog: { type: 'string', default: '1000000' },
      minutes: { type: 'string', default: '20' },
      json: { type: 'boolean', default: false },
    },
  })
  const only = parseChoices('--only', values.only, [...NAMES, 'soak'])
  const all = [...CASES, createSoakCase(parsePositive('--minutes', values.minutes))]
  const systems = parseChoices('--peers', values.peers, SYSTEMS)
  return {
    cases: all.filter(({ name }) => only.includes(name)),
    contenders: [
      ...(values.before === undefined ? [] : [contenderAt(values.before)]),
      ...systems.map((system) => ({ name: system, system, build: 'millrace' })),
    ],
    rounds: parseCount('--rounds', values.rounds),
    backlog: parseCount('--backlog', values.backlog),
    json: values.json,
  }
}

function contenderAt(checkout: string): Contender {
  const entry = resolve(checkout, 'dist/index.js')
  if (existsSync(entry))
    return { name: BEFORE, system: 'millrace', build: pathToFileURL(entry).href }
  throw new RangeError(
    `--before got "${checkout}", which has no dist/index.js: run npm run build there`,
  )
}
