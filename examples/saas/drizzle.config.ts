import { defineConfig } from 'drizzle-kit'

export default defineConfig({
  dialect: 'postgresql',
  schema: './src/schema.ts',
  schemaFilter: ['public'], // keeps drizzle-kit away from Millrace's tables
})
