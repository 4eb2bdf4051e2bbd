// The program of the watchdog's threads, and the memory that they share with the client.

/** The indexes of the control words. */
export const control = { wake: 0, fired: 1, killMs: 2, length: 3, words: 4 } as const;

/** An alarm has two deadlines in microseconds, the slack of its session, the length of its text, and that text. */
export const alarmLayout = { monotonic: 0, wall: 1, slackMs: 2, length: 3, words: 4, bytes: 512 } as const;

/** The monotonic clock may stop during a suspension, so the wall clock is read at least this often. */
export const tickMs = 1000;

/**
 * Each step can block forever, so each has a thread. Writing blocks if standard error is full, and the C library's
 * `exit` waits for Node's thread pool.
 */
export const roles = ["watch", "write", "exit"] as const;

/** It is text, so that it needs no file, and bundlers and compilers leave it unchanged. */
export const program = `
const { parentPort, receiveMessageOnPort, workerData } = require("node:worker_threads");
const { role, words, text } = workerData;
const control = ${JSON.stringify(control)};
const layout = ${JSON.stringify(alarmLayout)};

function awaitAlarm() {
  const pages = [];
  for (;;) {
    const seen = Atomics.load(words, control.wake);
    for (let sent; (sent = receiveMessageOnPort(parentPort)); ) pages.push(new BigInt64Array(sent.message));
    const monotonic = process.hrtime.bigint() / 1000n;
    const wall = BigInt(Date.now()) * 1000n;
    let sleepMs = ${tickMs};
    for (const page of pages) {
      for (let at = 0; at < page.length; at += layout.bytes / 8) {
        const due = Atomics.load(page, at + layout.monotonic);
        if (due === 0n) continue;
        const leftMs = Math.min(Number(due - monotonic), Number(Atomics.load(page, at + layout.wall) - wall)) / 1000;
        sleepMs = Math.min(sleepMs, leftMs);
        if (leftMs > 0) continue;
        const length = Number(page[at + layout.length]);
        text.set(new Uint8Array(page.buffer, (at + layout.words) * 8, length));
        words[control.length] = length;
        words[control.killMs] = Math.min(0.4 * Number(page[at + layout.slackMs]), 400);
        if (Atomics.load(page, at + layout.monotonic) === due) return; // neither canceled nor moved in the meantime
      }
    }
    Atomics.wait(words, control.wake, seen, sleepMs);
  }
}

// JavaScript that runs during the exit would crash the process, which changes its exit code. The inspector
// interrupts any JavaScript, and opens no port. Native code, such as execSync, does not respond.
function haltMainThread(inspector) {
  try {
    const session = new inspector.Session();
    session.connectToMainThread();
    session.post("Runtime.evaluate", { expression: "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)" });
  } catch {
    // Without the inspector, only the exit code is uncertain.
  }
}

const roles = {
  watch() {
    const v8 = require("node:v8");
    parentPort.postMessage("ready");
    awaitAlarm();
    Atomics.store(words, control.fired, 1);
    Atomics.notify(words, control.fired);
    Atomics.wait(words, control.fired, 1, words[control.killMs]);
    try {
      process.kill(process.pid, "SIGKILL");
    } finally {
      // The first process of a container ignores its own signals, but not a trap of the CPU.
      if (process.pid === 1) {
        v8.setFlagsFromString("--allow-natives-syntax");
        new Function("%SystemBreak()")();
      }
    }
  },

  write() {
    const { writeSync } = require("node:fs");
    parentPort.postMessage("ready");
    Atomics.wait(words, control.fired, 0);
    try {
      const reason = Buffer.from(text.subarray(0, words[control.length]));
      writeSync(2, "conclave: exiting, because code still runs under " + reason + "\\n");
    } catch {
      // Standard error is full or closed, which must not prevent the exit.
    }
    Atomics.wait(words, control.fired, 1); // a thread that ends during the exit crashes the process
  },

  // In a thread, process.exit ends only that thread. WASI's exit ends the process, and runs no JavaScript.
  exit() {
    const inspector = process.features.inspector && require("node:inspector");
    let exit = () => {};
    try {
      const { WASI } = require("node:wasi");
      const wasi = new WASI({ version: "preview1", returnOnExit: false });
      wasi.initialize({ exports: { memory: new WebAssembly.Memory({ initial: 1, maximum: 1 }) } });
      exit = () => wasi.wasiImport.proc_exit(4);
    } catch {
      // Without WebAssembly, the watching thread kills the process.
    }
    parentPort.postMessage("ready");
    Atomics.wait(words, control.fired, 0);
    haltMainThread(inspector);
    // A background task of V8 that starts during the exit crashes the process too, so those of the main thread get time
    // to end. This thread must not return to its event loop, where an overdue garbage collection would start more.
    Atomics.wait(words, control.fired, 1, words[control.killMs] / 3);
    exit();
  },
};
roles[role]();
`;
