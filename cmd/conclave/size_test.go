package main

import (
	"os"
	"runtime"
	"testing"
)

// maxBinaryBytes is the limit for linux/amd64.
const maxBinaryBytes = 62_000_000

func TestBinarySize(t *testing.T) {
	binary := os.Getenv("CONCLAVE_TEST_BINARY")
	if binary == "" || runtime.GOOS+"/"+runtime.GOARCH != "linux/amd64" {
		t.Skip("needs the binary of `make build` for linux/amd64")
	}
	info, err := os.Stat(binary)
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > maxBinaryBytes {
		t.Errorf("the binary has %d bytes, and the limit is %d; see CONTRIBUTING.md", info.Size(), maxBinaryBytes)
	}
}
