# Codecs for queries and events, which nodes send to each other. This is a separate template
# because a type filter would include the log's files, and buf rejects a file that is generated twice.
version: v2
managed:
  enabled: true
  override:
    - file_option: go_package_prefix
      value: github.com/conclavehq/conclave/proto/gen
plugins:
  - local: [go, tool, -modfile=tools/go.mod, protoc-gen-go-vtproto]
    out: proto/gen
    opt: [paths=source_relative, features=marshal+unmarshal+size]
inputs:
  - directory: proto
    paths:
      - proto/conclave/query
