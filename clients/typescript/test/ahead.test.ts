import assert from "node:assert/strict";
import { test } from "node:test";
import { Ahead } from "../src/ahead.js";
import type { Claim } from "../src/claim.js";
import { Stamp } from "../src/lease/deadline.js";

test("a handler that blocks the event loop ends the claims ahead, also with a request in flight", () => {
  const returned: Claim[] = [];
  const ahead = new Ahead(2, (claims) => returned.push(...claims));
  const waiting = { job: { priority: 0 }, received: new Stamp() } as Claim;
  ahead.responded(5, true, [waiting]);
  ahead.requested = 1;
  ahead.handled(1);
  assert.deepEqual(returned, []);

  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  ahead.handled(50);
  assert.deepEqual(returned, [waiting]);
  assert.equal(ahead.denials, 1, "the jobs of the unread response must be returned, too");
});
