import type { Logger, MistakeCode } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import type { TestMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'

export type Program = (isRewritten: boolean, logger: Logger) => Promise<unknown>

/** A program that causes a warning, unless it is rewritten as the warning advises. */
export interface Case {
  readonly code: MistakeCode
  readonly title: string
  /** The part of the logged text that the rewrite follows. */
  readonly advice: string
  readonly program: Program
  /** The result without the rewrite. Omitted if the program was right already. */
  readonly wrong?: unknown
  readonly right: unknown
}

export function onTestMill(
  run: (mill: TestMill, isRewritten: boolean) => Promise<unknown>,
): Program {
  return async (isRewritten, logger) => {
    await using mill = await testMill({ database: await poolOfFile(), logger })
    return await run(mill, isRewritten)
  }
}

export function failIf(isDown: boolean): void {
  if (isDown) throw new Error('503')
}
