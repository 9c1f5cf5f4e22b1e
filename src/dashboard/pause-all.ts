// The reason of a pause says that it was part of "Pause all queues". It is kept as long as the pause lasts, so any
// process can later resume exactly these queues.
const PREFIX = 'All queues were paused'

export function reasonForAll(why: string | undefined): string {
  return why === undefined || why === '' ? PREFIX : `${PREFIX}: ${why}`
}

export function isPausedWithAll({ pausedWhy }: { readonly pausedWhy: string | null }): boolean {
  return pausedWhy === PREFIX || pausedWhy?.startsWith(`${PREFIX}: `) === true
}
