import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Log } from "../src/log.js";

test("a backlog for a slow logger yields to a renewal", async () => {
  const written: string[] = [];
  let renewal: Promise<Disposable> | undefined;
  const warn = (line: string): void => {
    renewal ??= setTimeout(1).then(() => log.hold());
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    written.push(line);
  };
  const log = new Log({ debug() {}, warn, error: warn });
  const lines = [..."abcdefghij"];
  for (const line of lines) log.warn(line);
  while (!renewal) await setImmediate();
  {
    using _open = await renewal;
    await setTimeout(20);
    assert.ok(written.length <= 2, `${written.length} lines delayed the renewal`);
  }
  while (written.length < lines.length) await setImmediate();
  assert.deepEqual(written, lines);
});

test("pending lines are written when the process exits", () => {
  const program = `import { Log } from "${new URL("../src/log.js", import.meta.url)}";
    new Log({ warn: console.log }).warn("lost");
    process.exit();`;
  assert.equal(execFileSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" }), "lost\n");
});
