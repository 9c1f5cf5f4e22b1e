import { NestFactory } from '@nestjs/core'
import { AppModule } from './app.module.js'

async function bootstrap(): Promise<void> {
  const app = await NestFactory.create(AppModule)
  app.enableShutdownHooks() // on SIGTERM, wait for running jobs
  await app.listen(process.env['PORT'] ?? 3000, '127.0.0.1')
  console.log(await app.getUrl())
}

void bootstrap()
