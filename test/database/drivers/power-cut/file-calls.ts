import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'

export type FileCall = 'write' | 'sync' | 'unlink' | 'rename'

/** Calls `before` ahead of each such call of `node:fs` below `root`. It may throw. No sync reaches the real disk. */
export function interceptFiles(
  root: string,
  before: (call: FileCall, path: string) => void,
): Disposable {
  const paths = new Map<unknown, string>()
  const { openSync, writeSync, unlinkSync, renameSync, fsyncSync, fdatasyncSync } = fs
  const { open } = fs.promises

  function report(call: FileCall, file: unknown): void {
    const path = paths.get(file) ?? String(file)
    if (path.startsWith(root)) before(call, path)
  }
  const reporting =
    (call: FileCall, original: (...args: never[]) => unknown = () => {}) =>
    (...args: never[]): unknown => {
      report(call, args[0])
      return original(...args)
    }

  Object.assign(fs, {
    openSync(...args: Parameters<typeof openSync>) {
      const descriptor = openSync(...args)
      paths.set(descriptor, String(args[0]))
      return descriptor
    },
    writeSync: reporting('write', writeSync),
    unlinkSync: reporting('unlink', unlinkSync),
    renameSync: reporting('rename', renameSync),
    fsyncSync: reporting('sync'),
    fdatasyncSync: reporting('sync'),
  })
  fs.promises.open = async (...args) =>
    Object.assign(await open(...args), { sync: async () => report('sync', args[0]) })
  syncBuiltinESMExports()

  return {
    [Symbol.dispose]() {
      Object.assign(fs, { openSync, writeSync, unlinkSync, renameSync, fsyncSync, fdatasyncSync })
      fs.promises.open = open
      syncBuiltinESMExports()
    },
  }
}

/** Node has no name for EDQUOT and ESTALE, so their code contains only the number. */
export function fileError(name: string, syscall: string): Error {
  const errno = -Number(Reflect.get(constants.errno, name) ?? 4_000)
  const code = /^E(?:DQUOT|STALE|NAMELESS)$/.test(name) ? `Unknown system error ${errno}` : name
  return Object.assign(new Error(`${code}: simulated, ${syscall}`), { code, errno, syscall })
}
