import { open } from 'millrace'
import type { Mill, OpenOptions } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { Dashboard, DashboardOptions } from 'millrace/dashboard'

/** A dashboard on an embedded database, and a way to call its API. */
export interface TestBoard extends AsyncDisposable {
  readonly mill: Mill
  readonly board: Dashboard<unknown>
  get(route: string, headers?: Readonly<Record<string, string>>): Promise<TestResponse>
  post(
    route: string,
    body: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<TestResponse>
}

export interface TestResponse {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  /** The parsed body; undefined if it is not valid JSON. */
  readonly json: unknown
}

export const ADDRESS = 'http://dashboard.test/admin/jobs'

export async function openBoard(
  options: Partial<DashboardOptions<unknown>> = {},
  settings: OpenOptions = {},
): Promise<TestBoard> {
  const mill = await open('memory:', { logger: false, ...settings })
  return { ...boardOf(mill, options), [Symbol.asyncDispose]: () => mill.close() }
}

/** Another dashboard of the same client. */
export function boardOf(
  mill: Mill,
  options: Partial<DashboardOptions<unknown>> = {},
): Omit<TestBoard, keyof AsyncDisposable> {
  const board = dashboard(mill, { access: () => 'operate', ...options })
  const send = async (route: string, init: RequestInit): Promise<TestResponse> => {
    const response = await board.fetch(new Request(`${ADDRESS}/${route}`, init))
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, json: parsed(text) }
  }
  return {
    mill,
    board,
    get: (route, headers = {}) => send(route, { headers }),
    post: (route, body, headers = {}) =>
      send(route, {
        method: 'POST',
        headers: { 'content-type': 'application/json', ...headers },
        body: typeof body === 'string' ? body : JSON.stringify(body),
      }),
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
