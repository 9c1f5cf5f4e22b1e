/**
 * What `docs/reference/schema.md` says of a table or a view. The texts stand here and not in the
 * database: comments in released migrations are never edited.
 */
export interface RelationDescription {
  readonly about: string
  readonly columns: Readonly<Record<string, string>>
  /** Of all indexes but the primary key. */
  readonly indexes?: Readonly<Record<string, string>>
}

export type RelationDescriptions = Readonly<Record<string, RelationDescription>>
