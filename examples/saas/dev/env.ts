// Only the scripts in this folder have default secrets, so production cannot start with them.
export const env = {
  APP_ENV: 'development',
  PORT: '3000',
  MAIL_URL: 'console',
  ADMIN_PASSWORD: 'development-only',
  COOKIE_SECRET: 'development-cookie',
  WEBHOOK_SECRET: 'development-webhook',
  ...process.env,
}
