/** How the note of a journal entry of `jobs.applyOptions` starts. Such an entry does not change when the job is due. */
export const APPLIED_NOTE = 'options applied:'
