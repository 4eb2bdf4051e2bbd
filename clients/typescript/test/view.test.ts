import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { KVService } from "../src/gen/conclave/v1/kv_pb.js";
import { Conclave, type Entry, type ViewState } from "../src/index.js";
import { ViewState as State, type Tree, withEntry, withoutKey } from "../src/view-state.js";
import { failure, runProgram, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();
const show = (state: ViewState): string => [...state].map(([key, { value }]) => `${key}=${value}`).join();

test("a state is an ordered map that later changes leave alone", () => {
  const alphabet = ["a", "b", "\uffff", "\u{10000}", "\u{10001}"];
  const letter = (): string => alphabet[Math.floor(Math.random() * alphabet.length)] as string;
  const model = new Map<string, Entry>();
  const history: [ViewState, Entry[]][] = [];
  let tree: Tree | undefined;
  for (let step = 0; step < 500; step++) {
    const entry = { key: Array.from({ length: 1 + (step % 3) }, letter).join(""), value: String(step) } as Entry;
    const removes = Math.random() < 0.4;
    tree = removes ? withoutKey(tree, entry.key) : withEntry(tree, entry);
    if (removes) model.delete(entry.key);
    else model.set(entry.key, entry);
    const sorted = [...model.values()].sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)));
    history.push([new State(tree, 0n), sorted]);
  }
  for (const [state, entries] of history) {
    assert.deepEqual([[...state.values()], state.size, state.has("c")], [entries, entries.length, false]);
    for (const entry of entries) assert.equal(state.get(entry.key), entry);
  }
});

test("a view yields whole revisions, and keeps the last state that its parser has accepted", async () => {
  const warnings: string[] = [];
  await using c = node.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } });
  const set = (value: string) => c.txn({ success: ["v/a", "v/b"].map((put) => ({ put, value })) });
  const parse = async (state: ViewState): Promise<string> => {
    assert.notEqual(state.get("v/a")?.value, "bad");
    return show(state);
  };
  await set("bad");
  await assert.rejects(c.view("v/", { parse }), assert.AssertionError);
  await set("1");
  using view = await c.view("v/", { parse });
  const values = view[Symbol.asyncIterator]();
  assert.deepEqual([(await values.next()).value, view.current], ["v/a=1,v/b=1", true]);
  const { revision } = await set("2");
  await until(() => view.state.revision === revision);
  await set("bad");
  await until(() => warnings.length > 0);
  assert.deepEqual([view.current, view.state.revision, view.value], [false, revision, "v/a=2,v/b=2"]);
  assert(view.error instanceof assert.AssertionError);
  await c.delete("v/", { prefix: true });
  await until(() => view.value === "");
  assert.equal((await values.next()).value, "", "an iteration gets only the newest value");
  assert.deepEqual([view.current, view.error, warnings.length], [true, undefined, 1]);
  const end = values.next();
  view.close();
  assert.deepEqual([(await end).done, view.current], [true, false]);
});

test("a view recovers from an outage and a compaction", async () => {
  await using c = node.connect();
  await using writer = node.connect();
  await c.put("o/a", "1");
  using view = await c.view("o/", { parse: show });
  await node.kill();
  await until(() => !view.current);
  await node.start();
  await writer.put("o/b", "2");
  await writer.delete("o/a");
  await writer.api(KVService).compact({ revision: await writer.put("other", "") });
  await until(() => view.current && view.value === "o/b=2");
});

test("a parser that blocks the event loop gets only the newest of the states that have arrived", async () => {
  await using c = node.connect();
  const writer = `for (let i = 0; i < 20; i++) await fetch("${node.url}/conclave.v1.KVService/Put", {
    method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ key: "b/" + i }) });`;
  const sizes: number[] = [];
  const parse = ({ size }: ViewState): number => {
    sizes.push(size);
    if (size === 1) execFileSync(process.execPath, ["--input-type=module", "-e", writer]);
    return size;
  };
  using view = await c.view("b/", { parse });
  await c.put("b/first", "");
  await until(() => view.value === 21);
  assert(sizes.length < 10, `the parser got states of ${sizes} keys`);
});

test("a call that waits for the start of a watch keeps its timeout and its signal", async () => {
  await using c = new Conclave({ endpoints: ["http://127.0.0.1:1"], logger: { debug() {}, warn() {} } });
  const watch = c.watch("k");
  await assert.rejects(c.put("k", "", { timeoutMs: 20 }), failure("UNAVAILABLE"));
  await assert.rejects(c.put("k", "", { signal: AbortSignal.abort() }), { name: "AbortError" });
  const next = watch.next();
  await watch.return();
  assert.equal((await next).done, true);
});

test("a watch stands when it is ready, whenever its iteration begins", async () => {
  await using c = node.connect();
  await using other = node.connect();
  const watch = c.watch("ready");
  await watch.ready;
  for (const value of ["1", "2"]) await other.put("ready", value);
  for (const value of ["1", "2"]) assert.equal((await watch.next()).value?.value, value);
  await watch.return();
  assert.throws(() => c.watch("config/"), failure("INVALID_ARGUMENT", undefined, /prefix: true/));
  await c.watch("config/", { prefix: false }).ready;
});

test("a watch that nobody reads neither keeps the process alive nor rejects", async () => {
  const source = `const c = new Conclave(); c.watch("k"); c.watch(""); await c.watch("k").return();`;
  assert.deepEqual(await runProgram(node, source), { code: 0, stdout: "", stderr: "" });
});
