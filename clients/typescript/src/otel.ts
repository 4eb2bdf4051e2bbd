// Reports a client's operations to OpenTelemetry. It needs the package @opentelemetry/api.

import {
  type Attributes,
  type Counter,
  context,
  type Histogram,
  type Meter,
  type MeterProvider,
  metrics,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import { messageOf } from "./errors.js";
import type { Observation, ObservedOperation, ObservedOutcome, Observer } from "./observer.js";

const scope = "conclave";
/** The default buckets suit milliseconds. */
const explicitBucketBoundaries = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 3600,
];
const failures: ObservedOutcome[] = ["failed", "lost", "timeout", "buried"];

export interface OtelOptions {
  /** Default: the global provider. */
  tracerProvider?: TracerProvider;
  /** Default: the global provider. */
  meterProvider?: MeterProvider;
}

/** Returns the `observer` of a client that records metrics and spans, and passes traces on in the headers of jobs. */
export function observer(options: OtelOptions = {}): Observer {
  const instruments = new Instruments(options.meterProvider);
  return {
    start(operation: ObservedOperation): Observation | undefined {
      const { type, job } = operation;
      const attributes = attributesOf(operation);
      if (type.endsWith(".lost")) return void instruments.counter(type).add(1, { ...attributes, outcome: "lost" });
      if (job) {
        const delayMs = Math.max(0, Date.now() - job.ready.getTime());
        instruments.histogram("conclave.job.delay").record(delayMs / 1000, attributes);
      }
      // A term or a share can last for days, so it has no parent and no children.
      const endless = type === "conclave.term" || operation.kind === "partitions";
      const parent = job ? propagation.extract(ROOT_CONTEXT, job.headers) : endless ? ROOT_CONTEXT : context.active();
      const kind = job ? SpanKind.CONSUMER : operation.headers ? SpanKind.PRODUCER : SpanKind.INTERNAL;
      const tracer = (options.tracerProvider ?? trace.getTracerProvider()).getTracer(scope);
      const span = tracer.startSpan(type, { kind, attributes: spanAttributesOf(operation) }, parent);
      const inside = endless ? parent : trace.setSpan(parent, span);
      if (operation.headers) propagation.inject(inside, operation.headers);
      const began = performance.now();
      return {
        run: (code) => context.with(inside, code),
        end(outcome, error) {
          instruments.histogram(type).record((performance.now() - began) / 1000, { ...attributes, outcome });
          span.setAttribute("conclave.outcome", outcome);
          if (operation.token) span.setAttribute("conclave.token", String(operation.token));
          // A lock that is busy is an ordinary result.
          if (failures.includes(outcome) && (job || outcome !== "timeout")) {
            span.setAttribute("error.type", outcome);
            span.setStatus({ code: SpanStatusCode.ERROR, message: messageOf(error ?? outcome) });
            if (error instanceof Error) span.recordException(error);
          }
          span.end();
        },
      };
    },
  };
}

/** The names of locks are left out, because there can be any number of them. */
function attributesOf({ type, name, kind }: ObservedOperation): Attributes {
  if (type.startsWith("conclave.job")) return { queue: name };
  return type === "conclave.term" || type === "conclave.service.lost" ? { name } : kind ? { kind } : {};
}

/** Those of jobs follow OpenTelemetry's conventions for messaging. */
function spanAttributesOf({ type, name, kind = "term", job }: ObservedOperation): Attributes {
  if (!type.startsWith("conclave.job")) return { "conclave.kind": kind, "conclave.name": name };
  const action = job ? "process" : "send";
  return {
    "messaging.system": "conclave",
    "messaging.destination.name": name,
    "messaging.operation.name": action,
    "messaging.operation.type": action,
    ...(job && { "messaging.message.id": String(job.id), "conclave.job.attempt": job.attempt }),
  };
}

/** Creates instruments on first use, and again if the application registers its global provider later. */
class Instruments {
  readonly #given: MeterProvider | undefined;
  readonly #created = new Map<string, unknown>();
  #provider: MeterProvider | undefined;

  constructor(given: MeterProvider | undefined) {
    this.#given = given;
  }

  counter(name: string): Counter {
    return this.#get(name, (meter) => meter.createCounter(name));
  }

  histogram(name: string): Histogram {
    return this.#get(name, (meter) => meter.createHistogram(name, { unit: "s", advice: { explicitBucketBoundaries } }));
  }

  #get<T>(name: string, create: (meter: Meter) => T): T {
    const provider = this.#given ?? metrics.getMeterProvider();
    if (provider !== this.#provider) this.#created.clear();
    this.#provider = provider;
    if (!this.#created.has(name)) this.#created.set(name, create(provider.getMeter(scope)));
    return this.#created.get(name) as T;
  }
}
