import { createEngine } from '../../../src/database/connect.ts'
import { preparedConformance } from './prepared-conformance.ts'

preparedConformance(() => createEngine())
