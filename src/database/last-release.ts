/**
 * The only earlier release that may run beside this one (ADR 78). Every later migration has its `newestMigration` as
 * `compatible-from`. Update it in the first commit after a release.
 */
export const LAST_RELEASE = { version: '0.8.0', newestMigration: 96 } as const
