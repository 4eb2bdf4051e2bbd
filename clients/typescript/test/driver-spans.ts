// A tracer for the conformance driver, which reports each span as an event.

import { AsyncLocalStorage } from "node:async_hooks";
import {
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  type SpanOptions,
  type SpanStatus,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import type { Observer } from "../src/index.js";
import { observer } from "../src/otel.js";

export function tracing(report: (message: string, attributes: string[]) => void): Observer {
  const active = new AsyncLocalStorage<Context>();
  const startSpan = (name: string, { kind = SpanKind.INTERNAL, attributes }: SpanOptions, parent: Context): object => {
    const all: Record<string, unknown> = { ...attributes };
    let status = SpanStatusCode.UNSET;
    return {
      setAttribute: (key: string, value: unknown) => Object.assign(all, { [key]: value }),
      setStatus({ code }: SpanStatus): void {
        status = code;
      },
      recordException(): void {},
      end(): void {
        const words = [name, SpanKind[kind], trace.getSpan(parent) ? "child" : "root", SpanStatusCode[status]];
        const pairs = Object.entries(all).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
        report(words.join(" ").toLowerCase(), pairs);
      },
    };
  };
  context.setGlobalContextManager({
    active: () => active.getStore() ?? ROOT_CONTEXT,
    with: active.run.bind(active),
  } as never);
  propagation.setGlobalPropagator({
    inject: (_, headers) => Object.assign(headers as object, { traced: "true" }),
    extract: (into, headers) => ("traced" in (headers as object) ? trace.setSpan(into, {} as never) : into),
    fields: () => [],
  });
  return observer({ tracerProvider: { getTracer: () => ({ startSpan }) } as never });
}
