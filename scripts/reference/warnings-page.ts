import { MISTAKES } from '../../src/core/mistakes.ts'

/** `docs/reference/warnings.md`: the table of mistakes. */
export function warningsPage(): string {
  const rows = Object.entries(MISTAKES).map(
    ([code, { description, rewrite, isCertain }]) =>
      `| \`${code}\` | ${description} | ${asSentence(rewrite)} | ${isCertain ? 'yes' : 'no'} |\n`,
  )
  return HEAD + rows.toSorted().join('')
}

function asSentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith('.') ? '' : '.')
}

const HEAD = `# Warnings

When Millrace detects a likely mistake in your code, it logs a warning and continues. The field \`code\` is stable across
releases. The field \`kind\` names the kind, outbox or stream, if the warning is about one.

- A worker logs each warning once per kind. It logs \`error-after-transaction\` every time,
  and \`unserved-queue\` again if the problem returns.
- A client repeats a warning about its calls at most once in ten minutes.
- \`testMill\` and \`runHandler\` print these warnings to standard error. \`drain\` and \`crashTest\` throw on
  \`error-after-transaction\`.
- With \`enqueue-outside-transaction\` and \`isolation-lowered\`, the call also rejects, unless the code is allowed.

## Allow a warning

If your code is intended, pass the warning's code in \`allow\`, as in \`allow: ['lost-data']\`. The type lists the current
codes. Other codes are ignored, so a program still starts when a release removes a warning.

| Option of | Silences |
| --- | --- |
| \`open\`, \`openFleet\`, \`testMill\`, \`crashTest\`, \`MillraceModule\` | The client and its workers |
| \`handle\`, \`handleMany\`, \`deliver\`, and their NestJS decorators | The worker's warnings about that kind, and a client's warnings inside its runs |
| \`defineHandlers\` | The same, for each handler of the list |
| \`runHandler\` | That run |

## Codes

A mistake is certain if only wrong code can cause it.

| Code | Mistake | Rewrite | Certain |
| --- | --- | --- | --- |
`
