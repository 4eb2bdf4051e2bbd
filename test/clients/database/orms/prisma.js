import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";

export const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }) });

export const orm = {
  db: prisma,
  options: { timeout: 120_000 },
  transaction: (callback) => prisma.$transaction(callback, orm.options),
  execute: (tx, text) => tx.$executeRawUnsafe(text),
  read: async (tx) => (await tx.account.findFirstOrThrow()).balance,
  write: async (tx, balance) => tx.account.updateMany({ data: { balance } }),
  close: () => prisma.$disconnect(),
};
