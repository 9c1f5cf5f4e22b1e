import os from 'node:os'

/** The host and the id of this process, for people to read. A sandbox may deny the host's name. */
export function processName(): string {
  try {
    return `${os.hostname()}:${process.pid}`
  } catch {
    return `unknown:${process.pid}`
  }
}
