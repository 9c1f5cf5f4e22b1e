/** How the command line and the dashboard list a job whose retry is blocked. */
export function blockedJobText(job: { readonly id: string; readonly workflow?: string }): string {
  return job.workflow === undefined ? job.id : `${job.id}, called by ${job.workflow}`
}
