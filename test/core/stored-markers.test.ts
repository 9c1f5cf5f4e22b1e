import { expect, test } from 'vitest'
import * as markers from '../../src/core/contracts/stored-markers.ts'

test('the phrases by which stored rows are found never change', () => {
  expect({ ...markers }).toEqual({
    RATE_LIMITED_NOTE: 'rate limited:',
    NOT_CALLED: 'the handler was not called: this worker cannot read the job',
    APPLIED_NOTE: 'options applied:',
    STALL_NOTE: 'the event loop of its worker was blocked',
    DECLARED_LIMITS: 'declared limits: ',
    BY_LABEL: 'millrace migrate label',
    ALL_PAUSED: 'All queues were paused',
    FLEET_WORKER: 'fleet-',
    FAILED_CHILD_PATTERN: '^.*See job ([0-9A-Z]+)[.] If the handler',
  })
})
