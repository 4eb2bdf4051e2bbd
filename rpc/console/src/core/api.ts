import { Code, ConnectError, createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { AuthService } from "@conclavehq/client/gen/auth_pb";
import { ElectionService } from "@conclavehq/client/gen/election_pb";
import { InspectService } from "@conclavehq/client/gen/inspect_pb";
import { KVService } from "@conclavehq/client/gen/kv_pb";
import { MutexService } from "@conclavehq/client/gen/mutex_pb";
import { NamespaceService } from "@conclavehq/client/gen/namespace_pb";
import { PlacementService } from "@conclavehq/client/gen/placement_pb";
import { QueueService } from "@conclavehq/client/gen/queue_pb";
import { QueueAdminService } from "@conclavehq/client/gen/queueadmin_pb";
import { LaneService } from "@conclavehq/client/gen/lane_pb";
import { QueueFlowService } from "@conclavehq/client/gen/queueflow_pb";
import { RegistryService } from "@conclavehq/client/gen/registry_pb";
import { ScheduleService } from "@conclavehq/client/gen/schedule_pb";
import { needsLogin, token } from "./token";

const identify: Interceptor = (next) => async (request) => {
  const sent = token.value;
  const isLogin = request.service.typeName === AuthService.typeName && request.method.name === "Login";
  if (sent && !isLogin && !request.header.has("Authorization")) request.header.set("Authorization", `Bearer ${sent}`);
  request.header.set("Conclave-Audit", "console"); // also for commands that need no administrator
  try {
    return await next(request);
  } catch (error) {
    if (ConnectError.from(error).code === Code.Unauthenticated && sent === token.value) needsLogin.value = true;
    throw error;
  }
};

let changedAt = -Infinity;

/** Notes an action. Responses are current for a moment afterwards, so that they show its effect. */
export function noteChange(): void {
  changedAt = performance.now();
}

const allowStale: Interceptor = (next) => (request) => {
  if ("allowStale" in request.message) Object.assign(request.message, { allowStale: performance.now() - changedAt > 500 });
  return next(request);
};

const transport = createConnectTransport({
  baseUrl: new URL("..", location.href).href,
  useBinaryFormat: true,
  interceptors: [identify, allowStale],
  defaultTimeoutMs: 10_000,
});

export const auth = createClient(AuthService, transport);
export const elections = createClient(ElectionService, transport);
export const inspect = createClient(InspectService, transport);
export const kv = createClient(KVService, transport);
export const mutexes = createClient(MutexService, transport);
export const namespaces = createClient(NamespaceService, transport);
export const placement = createClient(PlacementService, transport);
export const queues = createClient(QueueService, transport);
export const queueAdmin = createClient(QueueAdminService, transport);
export const lanes = createClient(LaneService, transport);
export const queueFlow = createClient(QueueFlowService, transport);
export const registry = createClient(RegistryService, transport);
export const schedules = createClient(ScheduleService, transport);

/** Reports whether a call may succeed if it is repeated, and its outcome may be unknown. */
export function isTemporary(error: ConnectError): boolean {
  return [Code.Unknown, Code.Unavailable, Code.DeadlineExceeded, Code.Canceled, Code.ResourceExhausted, Code.Internal, Code.Unauthenticated].includes(error.code);
}

/** Returns the message of an error for the page. */
export function describe(error: ConnectError): string {
  if (error.rawMessage.includes("HTTP 421")) return `the node does not accept the host name ${location.hostname}; add it to --host-whitelist`;
  if (error.cause instanceof TypeError) return "the node cannot be reached";
  return error.code === Code.DeadlineExceeded ? "the node did not respond in time" : error.rawMessage;
}
