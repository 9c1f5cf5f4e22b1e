import { Module } from '@nestjs/common'
import { MillraceModule } from 'millrace/nestjs'
import { MailService } from './mail.service.js'
import { SignupController } from './signup.controller.js'

@Module({
  imports: [MillraceModule.forRoot({ database: { env: 'DATABASE_URL' } })],
  controllers: [SignupController],
  providers: [MailService],
})
export class AppModule {}
