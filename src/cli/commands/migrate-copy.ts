import { Presets, SingleBar } from 'cli-progress'
import type { Command } from 'commander'
import { migrations } from '../../index.ts'
import { requireDatabase } from '../input/config.ts'
import { oneLine } from '../output/output.ts'
import { runCommand } from '../run-command.ts'
import type { Invocation } from '../run-command.ts'

export function addMigrateCopyCommand(migrate: Command): void {
  migrate
    .command('copy')
    .description('copy the data of an embedded database to an empty schema on a server')
    .requiredOption('--from <directory>', 'the embedded database: ./data')
    .option('--undo', 'let clients use the directory again; does not change the server')
    .action(({ from, undo }: { from: string; undo?: boolean }, command: Command) =>
      runCommand(command, (invocation) => (undo === true ? undoCopy : copy)(from, invocation)),
    )
}

const PROGRESS_LINES = 10
const MAX_NAMED_TABLES = 5

async function copy(from: string, { config, output }: Invocation): Promise<void> {
  const { schema, prefix } = config
  await using tables = migrations(requireDatabase(config), { schema, prefix })
  const format = '{bar} {percentage}%  {value}/{total} rows'
  const bar = new SingleBar({ format, linewrap: true }, Presets.shades_classic)
  let printed = 0
  const copying = tables.copy({
    from,
    onProgress({ copied, total }) {
      if (process.stderr.isTTY && !output.isJson)
        return copied === 0 ? bar.start(total, 0) : bar.update(copied)
      const share = Math.floor((PROGRESS_LINES * copied) / total)
      if (share > printed) output.info(`${copied}/${total} rows`)
      printed = share
    },
  })
  const result = await copying.finally(() => bar.stop())
  const lines = [
    result.alreadyCopied
      ? 'the server already has this copy'
      : `copied ${result.rows} ${result.rows === 1 ? 'row' : 'rows'}`,
    `${from} keeps its data, but clients now refuse to open it. Connect them to the server.`,
    ...otherTablesLines(result.otherTables),
  ]
  output.document(result, () => lines.map(oneLine).join('\n'))
}

function otherTablesLines(names: readonly string[]): readonly string[] {
  if (names.length === 0) return []
  const more = names.length > MAX_NAMED_TABLES ? ` and ${names.length - MAX_NAMED_TABLES} more` : ''
  return [`other tables were not copied: ${names.slice(0, MAX_NAMED_TABLES).join(', ')}${more}`]
}

async function undoCopy(from: string, { config, output }: Invocation): Promise<void> {
  await using tables = migrations(from, { schema: config.schema, prefix: config.prefix })
  const undone = await tables.undoCopy()
  output.line({ undone }, () =>
    undone
      ? 'clients can open the directory again. Its jobs will run there, even if the server has run them too.'
      : 'nothing to do: the directory is not marked as copied',
  )
}
