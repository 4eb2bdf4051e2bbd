# The public API in TypeScript, for this client and the console. The output is not committed.
version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: src/gen
    opt: [target=ts, import_extension=js]
inputs:
  - directory: ../../proto
    paths:
      - ../../proto/conclave/v1
