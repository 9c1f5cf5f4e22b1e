import { trackChange } from '../../core/contracts/unchanged.ts'
import { createId } from '../../core/id.ts'
import { InvalidOptionError } from '../../errors.ts'
import { JsonText } from '../../index.ts'
import type { JobTexts } from '../../index.ts'
import type { EnqueueResponse } from '../api-types/actions.ts'
import { changeRoute, checkMayUseKeys, chosenId, decisionFromRequest } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { applyEdit } from '../secrets/edited-input.ts'
import { inputTextsOf } from '../secrets/redaction.ts'
import type { InputTexts, Redaction } from '../secrets/redaction.ts'
import { explainInputErrors } from './input-errors.ts'
import { requireJob } from './job-kind.ts'

export const copyRoutes: Routes = {
  'POST jobs/copy': changeRoute(['id', 'newId', 'input', 'group', 'position', 'why'], copy),
}

async function copy(call: Call, context: RouteContext): Promise<EnqueueResponse> {
  const { mill, redaction, clientContext } = context
  const { parameters } = call
  checkMayUseKeys(call)
  const id = parameters.required('id')
  const text = parameters.string('input')
  const edited = text === undefined ? undefined : new JsonText(text)
  const decision = decisionFromRequest(call)
  const job = await requireJob(mill, id)
  const { kind } = job
  // A viewer who may not see payloads has not edited the input, but has written a new one.
  const original = edited && call.seesPayloads ? shownInput(job, redaction) : undefined
  const jobId = chosenId(call, 'newId') ?? createId(clientContext.clock.now())
  const options = {
    ...decision,
    input:
      edited && original ? new JsonText(applyEdit({ ...original, edited: edited.text })) : edited,
    id: jobId,
    group: parameters.string('group'),
    position: parameters.oneOf('position', ['last', 'original']),
    kind: context.settings.kinds.get(kind),
  }
  const { result, applied } = await mill.decisions.record(
    { what: 'enqueue-jobs', kind, jobId, ...decision },
    () =>
      trackChange((hidden) =>
        explainInputErrors(
          () => mill.jobs.copy(id, { ...options, ...hidden }),
          { kind, original },
          context,
        ),
      ),
  )
  return { ...result, outcome: applied === 0 ? 'kept' : 'inserted' }
}

function shownInput(job: JobTexts, redaction: Redaction): InputTexts {
  const texts = inputTextsOf(job, redaction)
  if (inputTextsOf(job, redaction).shown === texts.shown) return texts
  const fix =
    'redact returns another result each time, so its masks cannot be told from your changes. Copy the job without an input, or enqueue a new one.'
  throw new InvalidOptionError('input', undefined, fix)
}
