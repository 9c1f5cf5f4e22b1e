import type { Command } from 'commander'
import { commandTarget } from '../core/contracts/command-target.ts'
import { DEFAULT_MAX_PAYLOAD } from '../core/payload-limits.ts'
import { open } from '../index.ts'
import type { JsonText, Mill, OpenOptions } from '../index.ts'
import {
  clientOptions,
  configOf,
  requireDatabase,
  requireExistingDatabase,
} from './input/config.ts'
import type { Config, FleetInvocation } from './input/config.ts'
import { readJsonArgument } from './input/json-input.ts'
import { exitSoon } from './input/work-module.ts'
import type * as FleetCommands from './fleet/fleet-commands.ts'
import type { ExitCode } from './exit-code.ts'
import { createOutput } from './output/output.ts'
import type { Output } from './output/output.ts'
import { EXIT_OK } from './exit-code.ts'

/** The options of every command, and the output. */
export interface Invocation {
  readonly config: Config
  readonly output: Output
}

/** What a command does with `--fleet` and no `--member`. A command without it requires a member. */
export type FleetWork = (
  commands: typeof FleetCommands,
  invocation: FleetInvocation,
) => Promise<ExitCode | void>

/** Runs a command, and sets the exit code that it returns. The default is success. */
export async function runCommand(
  command: Command,
  work: (invocation: Invocation) => Promise<ExitCode | void>,
  fleetWork?: FleetWork,
): Promise<void> {
  const { fleet: path, member } = command.optsWithGlobals<typeof commandTarget>()
  Object.assign(commandTarget, { fleet: path, member })
  try {
    let config = configOf(command)
    const output = createOutput(config.isJson)
    if ((path ?? member) !== undefined) {
      const { fleetConfig } = await import('./fleet/fleet-config.ts')
      config = await fleetConfig(command, config, fleetWork === undefined)
    }
    const { fleet } = config
    const code =
      fleet === undefined || member !== undefined
        ? await work({ config, output })
        : await fleetWork?.(await import('./fleet/fleet-commands.ts'), { config, fleet, output })
    process.exitCode = code ?? EXIT_OK
  } finally {
    if (path !== undefined) exitSoon()
  }
}

/** The same with a client, which is closed afterwards. */
export function runWithMill(
  command: Command,
  work: (mill: Mill, invocation: Invocation) => Promise<ExitCode | void>,
  options: OpenOptions = {},
): Promise<void> {
  return runCommand(command, async (invocation) => {
    await using mill = await openMill(invocation.config, options)
    return await work(mill, invocation)
  })
}

/**
 * The same for commands with a JSON argument. It is read after the fleet's module, which may set its
 * limit, and before the client opens, so that a slow pipe holds no connection or embedded database.
 */
export function runWithJson(
  command: Command,
  json: string | undefined,
  work: (mill: Mill, document: JsonText | null, invocation: Invocation) => Promise<ExitCode | void>,
): Promise<void> {
  return runCommand(command, async (invocation) => {
    const { maxPayload = DEFAULT_MAX_PAYLOAD } = clientOptions(invocation.config)
    const document = await readJsonArgument(json, maxPayload)
    await using mill = await openMill(invocation.config)
    return await work(mill, document, invocation)
  })
}

function openMill(config: Config, options: OpenOptions = {}): Promise<Mill> {
  const { schema, prefix, listenUrl } = config
  return open(requireDatabase(config), {
    ...clientOptions(config),
    schema,
    prefix,
    listenUrl,
    events: config.fleet?.options.events,
    ...options,
  })
}

const READ_ONLY_OPTIONS: OpenOptions = { migrate: 'check', wake: 'poll', documents: 'text' }

/** The same for commands that only read. They create no tables, not even in an embedded database. */
export function runReadOnly(
  command: Command,
  work: (mill: Mill, invocation: Invocation) => Promise<ExitCode | void>,
  fleetWork?: FleetWork,
): Promise<void> {
  return runCommand(
    command,
    async (invocation) => {
      const { schema, prefix } = invocation.config
      const database = requireExistingDatabase(invocation.config)
      await using mill = await open(database, {
        ...clientOptions(invocation.config),
        schema,
        prefix,
        ...READ_ONLY_OPTIONS,
      })
      return await work(mill, invocation)
    },
    fleetWork,
  )
}
