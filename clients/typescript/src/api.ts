import type {
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
  DescService,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import type { CallOptions } from "./rpc/rpc.js";

/** Waits and streams have no default timeout. */
export interface ApiOptions extends CallOptions {
  headers?: Record<string, string>;
}

/**
 * The calls of a service, as in Connect's `Client`. That type is not used here, because Connect's declarations
 * do not compile without the DOM library.
 */
export type ApiClient<Service extends DescService> = {
  [Name in keyof Service["method"]]: ApiCall<Service["method"][Name]>;
};

type ApiCall<Method> =
  Method extends DescMethodUnary<infer I, infer O>
    ? (request: MessageInitShape<I>, options?: ApiOptions) => Promise<MessageShape<O>>
    : Method extends DescMethodServerStreaming<infer I, infer O>
      ? (request: MessageInitShape<I>, options?: ApiOptions) => AsyncIterable<MessageShape<O>>
      : Method extends DescMethodClientStreaming<infer I, infer O>
        ? (requests: AsyncIterable<MessageInitShape<I>>, options?: ApiOptions) => Promise<MessageShape<O>>
        : never;
