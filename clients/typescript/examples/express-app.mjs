// An Express application whose route takes a lock. It gets its client, so that a test can pass a sandbox's.

import express from "express";

export function createApp(conclave, address) {
  const app = express();
  app.get("/healthz", (_request, response) => response.send("ok"));
  app.post("/invoices/:number", async (request, response) => {
    const name = `invoice/${request.params.number}`;
    await conclave.withLock(name, { timeoutMs: 10_000 }, (hold) =>
      conclave.put(`${name}/state`, "sent", { guard: hold }),
    );
    response.send(address);
  });
  return app;
}
