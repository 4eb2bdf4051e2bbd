# The public API in TypeScript. The output is not committed.
version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: src/gen
    opt: target=ts
inputs:
  - directory: ../proto
    paths:
      - ../proto/conclave/v1
