import type { JobPreview, OpenStep } from '../../core/contracts/job-search.ts'
import { JsonText } from '../../index.ts'
import type { JobSummary } from '../../index.ts'
import type { JobRowResponse } from '../api-types/jobs.ts'
import type { RouteContext } from '../route.ts'
import { JSON_TOKEN } from '../search/json-tokens.ts'
import { hideSecrets } from '../secrets/hide-secrets.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { toJobResponse } from './job-response.ts'

const PREVIEW_LENGTH = 160
// The default `redact` works on the start of an input. Another one needs all of it.
const MAX_PREFIX_LENGTH = 2_000
const MAX_WHOLE_LENGTH = 32_000

/** The rows of a list of jobs. One statement reads their keys, previews and open steps. */
export async function toJobRows(
  jobs: readonly JobSummary[],
  seesPayloads: boolean,
  { clientContext, redaction, settings }: RouteContext,
): Promise<readonly JobRowResponse[]> {
  const readsPrefix = settings.redact === hideSecrets
  const maxLength = readsPrefix ? MAX_PREFIX_LENGTH : MAX_WHOLE_LENGTH
  const needed = jobs.filter((job) => seesPayloads || 'suspended' in job).map(({ id }) => id)
  const read = await clientContext.readPreviews?.(needed, seesPayloads ? maxLength : 0)
  const previews = new Map(read?.map((preview) => [preview.id, preview]))
  return jobs.map((job) => {
    const row = {
      ...toJobResponse(job, { seesPayloads, redaction }),
      dedupKey: null,
      preview: null,
    }
    const preview = previews.get(job.id)
    if (preview === undefined) return row
    const steps = preview.steps.map((step) => toOpenStep(step, job.kind, redaction))
    const isReadable = readsPrefix || !preview.isTruncated
    return {
      ...row,
      ...(seesPayloads && {
        dedupKey: preview.dedupKey,
        preview: isReadable ? previewText(preview, job.kind, redaction) : '…',
      }),
      ...(row.waiting === 'suspended' && { waitsFor: { steps, open: preview.openSteps } }),
    }
  })
}

/** Redacts first and shortens then, or a part of a secret could be left. */
function previewText(
  { input, isTruncated }: JobPreview,
  kind: string,
  redaction: Redaction,
): string {
  try {
    const json = new JsonText(isTruncated ? wholeTokens(input) : input)
    const shown = redaction.document(json, { kind, part: 'input' }, true)?.text ?? ''
    const line = shown.replaceAll(JSON_TOKEN, '$1')
    if (line.length <= PREVIEW_LENGTH && !isTruncated) return line
    return `${line.slice(0, PREVIEW_LENGTH).toWellFormed()}…`
  } catch {
    // One input that `redact` cannot handle must not break the list.
    return '…'
  }
}

/** Drops a string that was cut off: the rest of it may be what marks it as a secret. */
function wholeTokens(prefix: string): string {
  let end = 0
  for (const { 0: token } of prefix.matchAll(new RegExp(JSON_TOKEN, 'gy'))) end += token.length
  return prefix.slice(0, end)
}

type OpenStepResponse = NonNullable<JobRowResponse['waitsFor']>['steps'][number]

function toOpenStep(step: OpenStep, kind: string, redaction: Redaction): OpenStepResponse {
  const redacted = (name: string): string => redaction.text(name, { kind, part: 'step' })
  return {
    type: step.type,
    name: redacted(step.name),
    ...(step.accepts !== null && { signals: step.accepts.map(redacted) }),
    until: step.until === null ? null : new Date(step.until).toISOString(),
  }
}
