#!/usr/bin/env node
import module from 'node:module'

// The reader may close the pipe early, as in `millrace jobs list | head`. That is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  process.exit(error.code === 'EPIPE' ? 0 : 4)
})

// The cache applies only to modules that are compiled later, so the program is not imported above.
// If its directory is not writable, Node runs without it. Deno has no such function.
module.enableCompileCache?.()
const { runProgram } = await import('./program.ts')
await runProgram(process.argv)
