// Replaces the text of statements in a test process, and notes which tests use them. Programs that import `dist` are not affected.
import { beforeEach, inject } from 'vitest'
import { allStatements } from '../support/all-statements.ts'

export interface Replacement {
  readonly file: string
  readonly name: string
  readonly text: string
}

declare module 'vitest' {
  export interface ProvidedContext {
    replacements: readonly Replacement[]
  }
  export interface TaskMeta {
    statements?: Record<string, boolean>
  }
}

let used: Record<string, boolean> = {}
beforeEach(({ task }) => {
  used = {}
  task.meta.statements = used
})

for (const { file, name, text } of inject('replacements')) {
  const statement = (await allStatements(new RegExp(file))).find((each) => each.name === name)
  Object.defineProperty(statement, 'text', {
    get() {
      used[name] = true
      return text
    },
  })
}
