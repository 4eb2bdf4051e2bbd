package call

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// namespace is that of a client. The same name may have belonged to another
// namespace before, and may again later. A client therefore resolves the name
// once and sends the address from then on, so that no watch or session continues,
// and no retried or late request takes effect, in another namespace.
type namespace struct {
	name string // as in WithNamespace
	// changing is false for the default namespace, which is never deleted, and
	// for an address.
	changing bool
	address  atomic.Pointer[string] // nil until resolved
	asking   chan struct{}          // holds a token while a call resolves the name
}

func newNamespace(name string) *namespace {
	return &namespace{
		name:     name,
		changing: name != "" && name != DefaultNamespace && !strings.Contains(name, "@"),
		asking:   make(chan struct{}, 1),
	}
}

// DefaultNamespace is that of a client that names none.
const DefaultNamespace = "default"

// NamespaceAddress returns how requests name the namespace: by name until
// resolveNamespace replaces that.
func (c *Client) NamespaceAddress() string {
	if known := c.space.address.Load(); known != nil {
		return *known
	}
	return c.space.name
}

// resolveNamespace puts the address of the namespace into a request. It costs
// nothing for requests made after the address is known.
func resolveNamespace(ctx context.Context, c *Client, req any) error {
	if !c.space.changing {
		return nil
	}
	placed, ok := req.(interface{ GetNamespace() string })
	if !ok {
		return nil
	}
	known := c.space.address.Load()
	if known != nil && *known == placed.GetNamespace() {
		return nil
	}
	if known == nil {
		var err error
		if known, err = c.identify(ctx); err != nil {
			return err
		}
	}
	m := req.(proto.Message).ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName("namespace"), protoreflect.ValueOfString(*known))
	return nil
}

// identify looks up the address by name, once for all calls that wait for it.
func (c *Client) identify(ctx context.Context) (*string, error) {
	select {
	case c.space.asking <- struct{}{}:
		defer func() { <-c.space.asking }()
	case <-ctx.Done():
		return nil, ContextError(ctx)
	case <-c.Ctx.Done():
		return nil, context.Cause(c.Ctx)
	}
	if known := c.space.address.Load(); known != nil {
		return known, nil
	}
	res, err := retry(ctx, &Attempts{Client: c, Effect: Reads}, procedures.ListNamespaces, &conclavev1.ListNamespacesRequest{Name: c.space.name})
	if err != nil {
		return nil, err
	}
	for _, n := range res.GetNamespaces() {
		if n.GetName() == c.space.name && n.GetState() == "active" {
			address := n.GetName() + "@" + strconv.FormatUint(uint64(n.GetId()), 10)
			c.space.address.Store(&address)
			return &address, nil
		}
	}
	return nil, c.Errors.New(fault.NoNamespace, "there is no namespace "+strconv.Quote(c.space.name))
}

// Namespace returns the name of the client's namespace.
func (c *Client) Namespace() string { return cmp.Or(c.space.name, DefaultNamespace) }
