import { crashDatabase } from 'millrace/testing'

process.env.DATABASE_URL = await crashDatabase(process.env.DATABASE_URL)
