import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";

export const connect = (options) =>
  new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }), ...options });
export const prisma = connect();

export const orm = {
  db: prisma,
  options: { timeout: 120_000 },
  transaction: (callback) => prisma.$transaction(callback, orm.options),
  execute: (tx, text) => tx.$executeRawUnsafe(text),
  read: async (tx) => (await tx.account.findFirstOrThrow()).balance,
  write: async (tx, balance) => tx.account.updateMany({ data: { balance } }),
  // One operation with two writes.
  deposit: async (tx) => tx.account.update({ where: { id: 1 }, data: { balance: 10, entries: { create: {} } } }),
  nest: (tx, callback) => tx.$transaction(callback),
  close: () => prisma.$disconnect(),
};
