// A registered HTTP service. Others find it with `conclave.instances("web")`.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout } from "node:timers/promises";
import { Conclave } from "@conclavehq/client";

const stopped = new Promise((resolve) => {
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, resolve);
});

const server = createServer((_request, response) => response.end("hello\n")).listen(0, "127.0.0.1");
await once(server, "listening");
const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;

// If this process is killed, its instance is removed after 100 ms.
await using conclave = new Conclave({ releaseOnDisconnectMs: 100 });
await using web = await conclave.register("web", address);
console.log(`registered ${web.id} at ${address}`);

await Promise.race([stopped, once(web.signal, "abort")]);
web.signal.throwIfAborted(); // an operator has removed the instance

// Clients stop sending new requests, and the open ones finish before the instance is removed.
await web.drain({ timeoutMs: 3000 }).catch((error) => console.error(`cannot drain: ${error.message}`));
await setTimeout(1000);
await once(server.close(), "close");
console.log("stopped");
