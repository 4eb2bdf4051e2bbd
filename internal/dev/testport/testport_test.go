package testport

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// otherVariable makes the test binary another test process, for TestAddresses.
const otherVariable = "TESTPORT_TEST_OTHER"

// No address is given twice, neither by this process nor by those that live beside it.
func TestAddresses(t *testing.T) {
	const others, each = 4, 150 // more than a block has
	if os.Getenv(otherVariable) != "" {
		fmt.Println("addresses", strings.Join(Addresses(each), " "))
		_, _ = os.Stdin.Read(make([]byte, 1)) // lives until it is told
		return
	}
	given := Addresses(each)
	if !slices.IsSorted(given) {
		t.Errorf("not in order: %v", given)
	}
	for range others {
		other := exec.Command(os.Args[0], "-test.run=^TestAddresses$")
		other.Env = append(os.Environ(), otherVariable+"=1")
		input, err1 := other.StdinPipe()
		output, err2 := other.StdoutPipe()
		if err := other.Start(); err1 != nil || err2 != nil || err != nil {
			t.Fatal(err1, err2, err)
		}
		defer func() { _, _ = input.Close(), other.Wait() }()
		line, err := bufio.NewReader(output).ReadString('\n')
		addresses, said := strings.CutPrefix(line, "addresses ")
		if !said {
			t.Fatalf("it said %q: %v", line, err)
		}
		given = append(given, strings.Fields(addresses)...)
	}
	slices.Sort(given)
	if all := len(slices.Compact(given)); all != (others+1)*each {
		t.Errorf("%d different addresses, want %d", all, (others+1)*each)
	}
}

// A listener's port is outside the ephemeral range, and stays reserved after it is closed.
func TestListen(t *testing.T) {
	l := Listen(t)
	address := l.Addr().(*net.TCPAddr)
	if address.Port <= firstPort || address.Port >= lastPort {
		t.Errorf("port %d is not a reserved one", address.Port)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if slices.Contains(Addresses(2*blockSize), address.String()) {
		t.Errorf("%s was returned twice", address)
	}
}
