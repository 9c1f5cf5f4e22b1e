import type { VNode } from 'preact'
import type { DoctorResponse, SuggestionResponse } from '../../api-types/overview.ts'
import { Page } from '../layout/page.tsx'
import { Cure, Findings } from '../components/findings.tsx'
import { Glyph } from '../components/glyph.tsx'
import { Sentence } from '../components/time.tsx'
import { useQuery } from '../store/use-query.ts'
import { sentence } from '../../../core/format/sentence.ts'
import type { GlyphName } from '../format/states.ts'

/** Shows the same checks as `millrace doctor`. */
export function DoctorPage(): VNode {
  const query = useQuery<DoctorResponse>('doctor')
  const { data } = query
  const count = data?.findings.length ?? 0
  return (
    <Page title="Server" heading={data === null ? 'Server' : headingOf(count)} query={query}>
      <p class="lead">
        What <code>millrace doctor</code> finds in the server and the jobs.
      </p>
      {count === 0 ? null : <Findings of={data?.findings ?? []} here="server" />}
      <Suggestions of={data?.suggestions ?? []} />
      <Checks title="Not checked" glyph="due" of={data?.skipped ?? []} />
      <Checks title="Passed" glyph="completed" of={data?.passed ?? []} />
    </Page>
  )
}

function Suggestions({ of }: { readonly of: readonly SuggestionResponse[] }): VNode | null {
  if (of.length === 0) return null
  return (
    <section>
      <h2>Suggestions</h2>
      <ul class="findings">
        {of.map(({ message, cure }) => (
          <li key={message}>
            <Glyph name="due" />
            <p>
              <Sentence text={sentence(message)} />
              <Cure cure={cure} />
            </p>
          </li>
        ))}
      </ul>
    </section>
  )
}

interface ChecksProps {
  readonly title: string
  readonly glyph: GlyphName
  readonly of: readonly string[]
}

function Checks({ title, glyph, of }: ChecksProps): VNode | null {
  if (of.length === 0) return null
  return (
    <section>
      <h2>{title}</h2>
      <ul class="passed">
        {of.map((text) => (
          <li key={text}>
            <Glyph name={glyph} />
            <span>
              <Sentence text={sentence(text)} />
            </span>
          </li>
        ))}
      </ul>
    </section>
  )
}

function headingOf(count: number): string {
  if (count === 0) return 'No problems found'
  return count === 1 ? '1 finding' : `${count} findings`
}
