import { PGlite } from 'pglite-0.5'

/** Creates an empty data directory in the format of the releases up to 0.8.0. */
export async function createPostgresql18Directory(directory: string): Promise<void> {
  await (await PGlite.create(directory)).close()
}
