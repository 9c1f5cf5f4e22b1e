import { isAboutSlowRuns, ofRule } from '../../core/finding-rules.ts'
import { formatAge, formatCount, formatNames } from '../../core/format/quantities.ts'
import { sum } from '../../core/numbers.ts'
import type { Finding } from '../finding.ts'
import type { Facts } from './facts.ts'

/** One finding for all workers, because a finding is identified by its rule and subject. */
export function failingLogins(facts: Facts): readonly Finding[] {
  const { now, failedLogins } = facts
  const [first] = failedLogins
  if (first === undefined) return []
  const isOne = failedLogins.length === 1
  const names = formatNames(failedLogins.map(({ worker }) => worker))
  const jobs = sum(failedLogins.map((each) => each.jobs))
  const since = Math.min(...failedLogins.map((each) => each.since))
  const age = formatAge(Math.max(0, now - since))
  const effect =
    jobs === 0
      ? `${isOne ? 'It' : 'They'} can use only the connections that are already open.`
      : `${isOne ? 'It holds' : 'They hold'} ${formatCount(jobs, 'job')}, and no other worker gets those that wait for a transaction.`
  return [
    {
      ...ofRule('login-refused'),
      level: jobs === 0 ? 'warning' : 'error',
      subject: null,
      worker: first.worker,
      message: `the database has refused new logins of ${isOne ? 'worker' : 'workers'} ${names} for ${isOne ? age : `up to ${age}`}. ${effect}`,
      cure: loginCure(facts, isOne ? 'that worker' : 'those workers'),
      since: new Date(since),
    },
  ]
}

/** Replaces the advice for runs that seem to hang, since a timeout does not end a wait for a login. */
export function withLoginCure(facts: Facts, finding: Finding): Finding {
  const { worker, message } = finding
  const hasFailedLogins = facts.failedLogins.some((each) => each.worker === worker)
  if (!hasFailedLogins || !isAboutSlowRuns(finding)) return finding
  return {
    ...finding,
    message: `${message} The database refuses new logins of worker ${worker}, so its runs may be waiting for a transaction.`,
    cure: loginCure(facts, 'that worker'),
  }
}

function loginCure({ command }: Facts, who: string): string {
  return `If the credentials have changed, restart ${who} with the new credentials. Otherwise, fix the error that the worker's log has with cause="login", in the database or its pooler. To list the workers and their jobs: ${command('workers')}`
}
