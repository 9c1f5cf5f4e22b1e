import { useEffect, useState } from 'preact/hooks'
import type { LogLineResponse } from '../../../api-types/jobs.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { formatError } from '../../store/mutate.ts'
import { notice } from '../../store/notice.ts'

type LogPage = PageResponse<LogLineResponse>

/** Consecutive lines of a log, oldest first. */
interface Lines {
  readonly lines: readonly LogLineResponse[]
  readonly hasEarlier: boolean
}

const PAGE_SIZE = 200
// Twice as many as a job keeps, so that lines do not vanish while somebody reads them.
const MAX_LINES = 2_000

/** Collects the lines that arrive with each poll of the job, and loads earlier ones on demand. */
export function useLog(id: string, newest: LogPage): Lines & { loadEarlier(): Promise<void> } {
  const [shown, setShown] = useState(() => linesOf(newest))
  const read = async (query: string): Promise<LogPage | null> =>
    (await fetchApi<LogPage>(`jobs/${id}/log?limit=${PAGE_SIZE}&${query}`)).data

  useEffect(() => {
    let isCurrent = true
    const last = shown.lines.at(-1)?.cursor
    const latest = linesOf(newest)
    const add = (between: readonly LogLineResponse[]): void => {
      if (isCurrent) setShown((old) => joined(old, [...between, ...latest.lines]))
    }
    if (last === undefined || !latest.hasEarlier) setShown(latest)
    else if (latest.lines.some(({ cursor }) => cursor === last)) add([])
    else {
      // More lines were written than a poll returns. If one page does not close the gap, only the newest are shown.
      void read(`cursor=${newest.next}`)
        .catch(() => null)
        .then((page) => {
          if (page?.items.some(({ cursor }) => cursor === last) === true) add(linesOf(page).lines)
          else if (isCurrent) setShown(latest)
        })
    }
    return () => {
      isCurrent = false
    }
  }, [newest.items[0]?.cursor])

  async function loadEarlier(): Promise<void> {
    const first = shown.lines[0]?.cursor
    try {
      const page = await read(`cursor=${first}`)
      if (page === null) return
      setShown((old) => (old.lines[0]?.cursor === first ? joined(linesOf(page), old.lines) : old))
    } catch (error) {
      notice.set({ text: `Could not load earlier lines: ${formatError(error)}`, isError: true })
    }
  }

  return { ...shown, loadEarlier }
}

function linesOf({ items, next }: LogPage): Lines {
  return { lines: items.toReversed(), hasEarlier: next !== null }
}

/** `later` may overlap the end of `earlier`. */
function joined(earlier: Lines, later: readonly LogLineResponse[]): Lines {
  const last = earlier.lines.at(-1)?.cursor
  const start = later.findIndex(({ cursor }) => cursor === last) + 1
  const lines = [...earlier.lines, ...later.slice(start)]
  return { ...earlier, lines: lines.slice(-MAX_LINES) }
}
