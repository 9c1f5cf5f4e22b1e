import type { Lane } from '../../src/database/connections/executor.ts'

/** The lane, with a callback before each statement is sent, to change something in between for a race. */
export function beforeEach(lane: Lane, happens: (statement: string) => Promise<void>): Lane {
  return {
    ...lane,
    async run(statement, params) {
      await happens(statement.name)
      return lane.run(statement, params)
    },
  }
}

/** The lane reports that the server worked on each statement for this long. */
export function workingFor(lane: Lane, worked: number): Lane {
  return {
    ...lane,
    async run(statement, params) {
      const rows = await lane.run(statement, params)
      return rows.map((row) => ({ ...row, worked }))
    },
  }
}
