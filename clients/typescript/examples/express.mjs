// An Express service that registers itself, and drains before it closes its port.
//
//   ADDRESS=10.0.0.7:8000 node express.mjs

import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { Conclave } from "@conclavehq/client";
import { createApp } from "./express-app.mjs";

const address = process.env.ADDRESS;
const { hostname, port } = new URL(`http://${address}`);
const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
const conclave = new Conclave({ releaseOnDisconnectMs: 100 });

const server = createApp(conclave, address).listen(Number(port), hostname);
await once(server, "listening");

const web = await conclave.register("web", address, {
  id: address, // with node:cluster, one of the processes registers it
  background: true,
  check: `http://${address}/healthz`,
  checkEveryMs: 2000,
});

await stopped;
await web.drain({ timeoutMs: 3000 }).catch((error) => console.error(`cannot drain: ${error.message}`));
await setTimeout(1000); // callers learn of the drain
await once(server.close(), "close"); // open requests finish
await conclave.close();
