const isFleet = document.querySelector('#page[data-fleet]') !== null

/** The member that this page shows. Choosing another one loads a new page, so no data or dialog carries over. */
export const member: string | null = isFleet
  ? new URLSearchParams(location.search).get('member')
  : null

export const isMemberList: boolean = isFleet && member === null

/** The URL of the current route in a member's dashboard, so that a link without a member still arrives. Null: of the list. */
export function memberUrl(name: string | null): string {
  const url = new URL(location.href)
  if (name === null) url.search = ''
  else url.searchParams.set('member', name)
  return url.href
}
