/** Asks a frequent schedule to choose. `skip` and `allow` are what the caller writes: an option, or a flag. */
export function missingOverlapText(
  schedule: string,
  { skip, allow }: { readonly skip: string; readonly allow: string },
): string {
  return `schedule "${schedule}" can fire twice within seven hours. By default, a failing job is retried for that long, so its jobs can pile up.
For a sweep, where the next job makes up for a missed one, pass ${skip}.
For a handler that needs every time, such as one that reads run.scheduledAt, pass ${allow}.`
}
