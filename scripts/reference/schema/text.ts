/**
 * The description of a table or a view in `docs/reference/schema.md`. It is kept here and not in
 * the database, because comments in released migrations are never edited.
 */
export interface RelationDescription {
  readonly about: string
  readonly columns: Readonly<Record<string, string>>
  /** All indexes except the primary key. */
  readonly indexes?: Readonly<Record<string, string>>
}

export type RelationDescriptions = Readonly<Record<string, RelationDescription>>
