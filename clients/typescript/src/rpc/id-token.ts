import { readFileSync, statSync } from "node:fs";
import { createError, messageOf } from "../errors.js";
import { Failure } from "./failure.js";

const maxTokenBytes = 16 * 1024;

/** Returns the JWT in a file. It rejects anything else with a {@link Failure}, because it may be another secret. */
export function readIdToken(path: string): string {
  try {
    const info = statSync(path); // a renewal may need a login, which must not wait for Node's thread pool
    if (!info.isFile() || info.size > maxTokenBytes) {
      throw new Error(`${path} must be a regular file of at most 16 KiB`);
    }
    const token = readFileSync(path, "utf8").trim();
    if (!/^[\w-]+\.[\w-]+\.[\w-]*$/.test(token)) throw new Error(`${path} must contain one JWT and nothing else`);
    return token;
  } catch (error) {
    throw new Failure(createError("UNAUTHENTICATED", `cannot read the ID token: ${messageOf(error)}`));
  }
}
