#!/usr/bin/env bash
# Usage: record.sh COMMIT
# Writes COMMIT.gob.gz for TestOldEntriesReplayAsReleased. Both the commands and their effects come
# from the code of that commit: trace.go prints the commands of the tests of recipes, and
# record_test.go applies them, and those of the random generator, to the state machine.
set -euo pipefail
commit=$1
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git -C "$here/../../.." archive "$commit" | tar -x -C "$work"
cd "$work"
sed -i 's/^func (s \*State) Apply(/func (s *State) untraced(/' recipes/model/apply.go
cp "$here/trace.go" recipes/model
cp "$here/record_test.go" "$here/../../released_test.go" statemachine
go test -vet=off -v -parallel=1 ./recipes/... >trace.txt
go test -vet=off -v ./statemachine -run '^TestRecord$' -args -commands "$work/trace.txt" -recording "$here/$commit.gob.gz"
