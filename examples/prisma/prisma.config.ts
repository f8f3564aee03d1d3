import { PrismaPg } from '@prisma/adapter-pg';
import { defineConfig } from 'prisma/config';

/** Migrates through the Node.js driver, so that Prisma does not download an engine. */
export default defineConfig({
  schema: 'schema.prisma',
  migrations: { path: 'migrations' },
  experimental: { adapter: true },
  engine: 'js',
  adapter: () =>
    Promise.resolve(
      // Idle connections would keep the command from exiting.
      new PrismaPg({ connectionString: process.env.DATABASE_URL, idleTimeoutMillis: 100 }),
    ),
});
