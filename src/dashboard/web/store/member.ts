import { queryText } from '../format/route-url.ts'

const isFleet = document.querySelector('#page[data-fleet]') !== null

/** The member that this page shows. Choosing another one loads a new page, so no data or dialog carries over. */
export const member: string | null = isFleet
  ? new URLSearchParams(location.search).get('member')
  : null

export const isMemberList: boolean = isFleet && member === null

/** The URL of a member's dashboard, or with null of the list. */
export function memberUrl(name: string | null): string {
  const url = new URL(location.href)
  url.search = queryText({ member: name })
  return url.href
}
