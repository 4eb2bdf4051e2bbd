// With `node --import`, this makes a program use the oldest supported drivers and ORMs, which are installed here.

import { register } from "node:module";
import { isMainThread } from "node:worker_threads";

if (isMainThread) register(import.meta.url);

export function resolve(specifier, context, next) {
  const isLibrary = /^(pg|postgres|mysql2|mariadb|drizzle-orm|@prisma)(\/|$)/.test(specifier);
  const isOwn = !context.parentURL?.includes("/node_modules/");
  return next(specifier, isLibrary && isOwn ? { ...context, parentURL: import.meta.url } : context);
}
