import { has, isBefore, isCrash, skipsDiscarded } from '../history.ts'
import type { Rule } from '../history.ts'
import { GATHERED, gathers, GROUP } from '../kinds.ts'
import { only } from '../log.ts'

const EXPECTED: Readonly<Record<string, string>> = {
  'gathered-children': 'page 0, page 1',
  'settled-children': 'page 0, dead: out of stock',
  'caught-children': 'an error',
}

/** The group and key of children, and what `run.gather` and a throwing `run.callMany` give their handler. */
export const GATHER_RULES: Readonly<Record<string, Rule>> = {
  *'child-inherits-group'({ trial, facts }) {
    if (trial.childGroup === 'passed') return
    const expected = trial.childGroup === 'inherited' ? GROUP : null
    for (const { group } of only(facts, 'child-started'))
      if (group !== expected) yield `a child ran in the group ${group}`
  },

  *'child-has-no-key'(history) {
    const { trial, facts, jobs, children } = history
    if (only(facts, 'child-started').some(({ isMistake }) => isMistake))
      yield 'a child started, although its call lacked dedup: null'
    if (trial.childKey === 'none') return
    for (const { id, state } of jobs) {
      if (state !== 'completed' || skipsDiscarded(history, id, 2)) continue
      if (!children.some(({ parent }) => parent === id))
        yield `${id} shared the child of another job`
    }
  },

  *'gather-is-complete'({ trial, facts, runs, children }) {
    if (trial.workflow === 'thrown-children') {
      for (const run of runs.filter((each) => has(each, 'waited') && !has(each, 'caught')))
        yield `${run.name} continued past a dead child of callMany`
    }
    if (!gathers(trial)) return
    for (const run of runs.filter((each) => has(each, 'gathered', 'caught'))) {
      // A child that died in a crash has an outcome that its handler did not choose.
      const own = children.filter(({ parent }) => parent === run.job)
      if (own.some(({ journal }) => journal.some((e) => e.outcome === 'dead' && isCrash(e))))
        continue
      const [end] = only(run.facts, 'gathered', 'caught')
      const actual = only(run.facts, 'gathered')[0]?.values.join(', ') ?? 'an error'
      const expected = EXPECTED[trial.workflow]
      if (actual !== expected) yield `${run.name} gathered "${actual}" instead of "${expected}"`
      const endings = only(facts, 'child-ending').filter(
        (fact) => fact.parent === run.job && isBefore(fact, end),
      )
      for (const index of GATHERED) {
        if (!endings.some((fact) => fact.index === index))
          yield `${run.name} continued before child ${index} had ended`
      }
    }
  },
}
