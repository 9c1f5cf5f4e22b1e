import { expect, test } from 'vitest'
import { violationContext } from './violation-context.ts'

const JOB = '01M8QRTGHHM8D6NB4SHPTEETT5'
const OTHER = '01M8QRTGHHM8D6NB4SHPTEETT6'
const began = (job: string, at: number) =>
  ({ what: 'aborted', at, process: 'w', job, run: 1 }) as const
const createFault = (how: string, from: number, to: number) =>
  ({ how, target: null, from, to }) as const

test('the log entries of the job that a violation names are listed in order with the faults around them', () => {
  const facts = [began(JOB, 100_000), began(OTHER, 100_000), began(JOB, 99_000)]
  const faults = [createFault('early', 50_000, 80_000), createFault('before', 98_000, 99_500)]
  expect(violationContext(`run 1 of job ${JOB} continued`, facts, faults)).toEqual([
    JSON.stringify(faults[1]),
    JSON.stringify(facts[2]),
    JSON.stringify(facts[0]),
  ])
})

test('a violation without a job, or with a job that no process logged, has no entries', () => {
  expect(violationContext('worker w ended by itself', [began(JOB, 1)], [])).toEqual([])
  expect(violationContext(`job ${OTHER} is missing`, [began(JOB, 1)], [])).toEqual([])
})
