# Messages, Connect clients and handlers, and codecs without reflection. Paths are relative to
# the repository's root. `make generate` runs this template first, because it empties proto/gen.
version: v2
clean: true
managed:
  enabled: true
  override:
    - file_option: go_package_prefix
      value: github.com/conclavehq/conclave/proto/gen
plugins:
  - local: [go, tool, -modfile=tools/go.mod, protoc-gen-go]
    out: proto/gen
    opt: paths=source_relative
  - local: [go, tool, -modfile=tools/go.mod, protoc-gen-connect-go]
    out: proto/gen
    # Plain func(ctx, *Req) (*Res, error), without wrappers around messages.
    opt: [paths=source_relative, simple]
  # The pipeline carries hundreds of API calls in one message. Single calls use the standard codec.
  - local: [go, tool, -modfile=tools/go.mod, protoc-gen-go-vtproto]
    out: proto/gen
    opt: [paths=source_relative, features=marshal+unmarshal+unmarshal_unsafe+size]
    types: [conclave.v1]
  # Log entries and stored records are encoded and decoded in apply, which is single-threaded.
  - local: [go, tool, -modfile=tools/go.mod, protoc-gen-go-vtproto]
    out: proto/gen
    opt: [paths=source_relative, features=marshal+unmarshal+unmarshal_unsafe+size+clone]
    types: [conclave.log.v1, conclave.storage.v1]
inputs:
  - directory: proto
