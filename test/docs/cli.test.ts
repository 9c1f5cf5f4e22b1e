import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import * as exitCodes from '../../src/cli/exit-code.ts'
import { createProgram } from '../../src/cli/program.ts'
import { manualPages } from '../support/guide.ts'

const program = createProgram(false)

describe('docs/reference/cli.md', () => {
  const sections = new Map(
    read('docs/reference/cli.md')
      .split(/^#{2,3} /m)
      .map((section) => [section.slice(0, section.indexOf('\n')), section]),
  )
  const keysOf = (title: string) => firstCells(sections.get(title) ?? '')

  test('has a section for each command and no other, with exactly its arguments and options', () => {
    const documented = [...sections].flatMap(([title, section]) => {
      const [, synopsis] = /^```text\nmillrace (.+)\n```$/m.exec(section) ?? []
      if (synopsis === undefined) return []
      const filters = synopsis.includes('[filters]') ? keysOf('Job filters') : ''
      const options = optionsIn(`${synopsis} ${keysOf(title)} ${filters}`).filter(
        (option) => !(synopsis.includes('<kind> [filters]') && option.includes('--kind')),
      )
      const [usage] = synopsis.split(/ (?:\[filters]|\[options]|\[?--)/)
      return [[title, { usage, options }]]
    })
    const real = leavesOf(program).map((command) => [
      pathOf(command),
      { usage: usageOf(command), options: command.options.map(({ flags }) => flags).toSorted() },
    ])

    expect(Object.fromEntries(documented)).toEqual(Object.fromEntries(real))
  })

  test('lists exactly the global options', () => {
    const real = program.createHelp().visibleOptions(program)
    expect(optionsIn(keysOf('Global options'))).toEqual(real.map(({ flags }) => flags).toSorted())
  })

  test('lists exactly the exit codes', () => {
    const real = Object.values(exitCodes).filter((value) => typeof value === 'number')
    const documented = keysOf('Exit codes').match(/\d+/g)?.map(Number)
    expect(documented).toEqual(real.toSorted((one, other) => one - other))
  })
})

describe('command lines in the manual', () => {
  test('name only real commands and options', () => {
    const lines = manualPages().flatMap((page) =>
      commandLinesIn(read(page)).map((line) => ({ page, line, unknown: unknownWordsIn(line) })),
    )
    expect(lines.length).toBeGreaterThan(100)
    expect(lines.filter(({ unknown }) => unknown.length > 0)).toEqual([])
  })

  test.each<readonly [markdown: string, unknown: readonly string[]]>([
    ['`millrace job list`', ['job']],
    ['`millrace jobs\nlst`', ['lst']],
    ['`millrace jobs list --force -x`', ['--force', '-x']],
    ['`jobs retry <id> --form charge`', ['--form']],
    ['```sh\nnpx --no-install millrace work ./a.js \\\n  --queues=mail\n```', ['--queues']],
    ['```sh\nmillrace verify && millrace migrate down\n```', ['down']],
    ['```dockerfile\nCMD ["node_modules/.bin/millrace", "work", "a.js", "--one"]\n```', ['--one']],
    ['`millrace --schema a jobs list --text "a --b" -n 5 --json | jq -r .id # --c`', []],
    ['`drop schema millrace cascade`', []],
  ])('are checked in %j', (markdown, unknown) => {
    expect(commandLinesIn(markdown).flatMap(unknownWordsIn)).toEqual(unknown)
  })
})

function read(path: string): string {
  return readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
}

function leavesOf(command: Command): readonly Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf)
}

function pathOf(command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)} ${command.name()}`.trim()
}

function usageOf(command: Command): string {
  const parameters = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`
    return argument.required ? `<${name}>` : `[${name}]`
  })
  return [pathOf(command), ...parameters].join(' ')
}

/** The first column of all tables, without their headers. */
function firstCells(markdown: string): string {
  return [...markdown.matchAll(/^\| ([^|]+) \|.*$(?!\n\| -)/gm)].map(([, cell]) => cell).join(' ')
}

/** Options as commander declares them: `-n, --limit <number>`. */
function optionsIn(text: string): readonly string[] {
  return (text.match(/(?:-\w, )?--\w[\w-]*(?: <[^>]+>)?/g) ?? []).toSorted()
}

const CODE_BLOCK = /^ *```.*\n([^]*?)^ *```$/gm
const EXECUTABLE =
  /(?:^ *|(?:--no-install|exec|yarn|pnpm|[:$]) |: "|\.bin\/)millrace |millrace\/dist\/cli\/main\.js /

/**
 * What follows `millrace` in each code block and span. A span may omit `millrace` if it starts with a
 * command and has an option.
 */
function commandLinesIn(markdown: string): readonly string[] {
  const blocks = [...markdown.matchAll(CODE_BLOCK)].flatMap(([, code = '']) =>
    code.replaceAll('\\\n', ' ').split('\n'),
  )
  const spans = [...markdown.replaceAll(CODE_BLOCK, '').matchAll(/`([^`]+)`/g)]
    .map(([, code = '']) => code.replaceAll(/\s+/g, ' '))
    .map((code) => (isShortForm(code) ? `millrace ${code}` : code))
  return [...blocks, ...spans]
    .map((line) => line.replaceAll(/["'], ["']/g, ' ').replaceAll(/\$\([^)]*\)/g, 'value'))
    .flatMap((line) => line.split(/ (?:&&|\\?\||\|\|) |; /))
    .flatMap((line) => line.split(EXECUTABLE).slice(1))
    .map((line) => line.replaceAll(/'[^']*'|"[^"]*"/g, 'value').replace(/ #.*/, ''))
}

function isShortForm(code: string): boolean {
  return code.includes(' --') && program.commands.some((each) => code.startsWith(`${each.name()} `))
}

function unknownWordsIn(line: string): readonly string[] {
  const unknown: string[] = []
  let command = program
  let isValue = false
  for (const word of line.split(/[\s[\]"'=]+/).filter((each) => each !== '')) {
    if (isValue) isValue = false
    else if (/^--?[a-z]/i.test(word)) {
      const option = [program, command]
        .flatMap((each) => each.createHelp().visibleOptions(each))
        .find(({ long, short }) => word === long || word === short)
      if (option === undefined) unknown.push(word)
      isValue = option?.required === true
    } else if (command.commands.length > 0) {
      // A placeholder, such as `<command>` or `…`.
      if (!/^[a-z]/i.test(word)) break
      const subcommand = command.commands.find((each) => each.name() === word)
      if (subcommand === undefined) return [...unknown, word]
      command = subcommand
    }
  }
  return unknown
}
