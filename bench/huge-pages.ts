import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { freemem } from 'node:os'

/** The kernel's files to read and set the number of huge pages. */
export interface KernelFiles {
  readonly pool: string
  readonly memory: string
}

const KERNEL: KernelFiles = { pool: '/proc/sys/vm/nr_hugepages', memory: '/proc/meminfo' }

// A shell that waits for the end of a pipe which only this process holds open: however this process
// ends, even by SIGKILL, the machine has its memory back. Just what was added is taken off, since
// another run may have added pages of its own.
const RELEASE_SCRIPT = 'read -r line; echo $(($(cat "$2") - $1)) > "$2"'

/**
 * Reserves huge pages for this many bytes until this process ends. That works only as root on
 * Linux. Otherwise, and if memory is short, it does nothing.
 */
export function reserveHugePages(bytes: number, from: KernelFiles = KERNEL): void {
  const { pool, memory: path } = from
  if (freemem() < 3 * bytes) return
  try {
    const memory = readFileSync(path, 'utf8')
    const needed = Math.ceil(bytes / 1_024 / readField(memory, 'Hugepagesize'))
    // Pages that another server has reserved but not used yet are not free.
    const free = readField(memory, 'HugePages_Free') - readField(memory, 'HugePages_Rsvd')
    const missing = needed - free
    if (missing <= 0) return
    const before = poolSize(pool)
    writeFileSync(pool, String(before + missing))
    // The kernel may have found fewer.
    const added = poolSize(pool) - before
    const watchdog = spawn('/bin/sh', ['-c', RELEASE_SCRIPT, 'sh', String(added), pool], {
      // Out of the terminal's process group: Ctrl-C ends this process, and that ends the pipe.
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    watchdog.unref()
  } catch {
    // The server then runs without them.
  }
}

function poolSize(pool: string): number {
  return Number(readFileSync(pool, 'utf8'))
}

function readField(memory: string, name: string): number {
  return Number(new RegExp(`^${name}: *(\\d+)`, 'm').exec(memory)?.[1])
}
