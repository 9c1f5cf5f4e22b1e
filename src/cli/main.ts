#!/usr/bin/env node
import { runProgram } from './program.ts'

// The reader may close the pipe early, as in `millrace jobs list | head`. That is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  process.exit(error.code === 'EPIPE' ? 0 : 4)
})

await runProgram(process.argv)
