/** How the note of a run starts that was lost because of a blocked event loop. `note_stall` writes it. */
export const STALL_NOTE = 'the event loop of its worker was blocked'
