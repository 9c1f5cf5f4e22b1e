// Migrations run in the WebAssembly engine, because the native one would be a download. It needs the
// adapter of Prisma 7: that of 6 cannot read the column type `name`.
import { PrismaPg } from '../node_modules/@prisma/adapter-pg/dist/index.mjs'

// The adapter would split a script at each semicolon, also in comments and function bodies.
class WholeScripts extends PrismaPg {
  override async connect() {
    const adapter = await super.connect()
    adapter.executeScript = async (sql) =>
      void (await adapter.executeRaw({ sql, args: [], argTypes: [] }))
    return adapter
  }
}

export default {
  experimental: { adapter: true },
  engine: 'js',
  schema: 'schema.prisma',
  adapter: async () => new WholeScripts({ connectionString: process.env.DATABASE_URL }),
}
