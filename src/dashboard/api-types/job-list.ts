import type { JobRowResponse, JobsResponse } from './jobs.ts'

/** `GET api/jobs` and `POST api/jobs/query` */
export interface JobListResponse extends JobsResponse {
  readonly items: readonly ListedJobResponse[]
}

export interface ListedJobResponse extends JobRowResponse {
  /** Pass it as `cursor` with the same filter, to continue from this job in either `order`. */
  readonly cursor: string
}
