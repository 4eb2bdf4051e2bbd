package lint

import (
	"go/ast"
	"testing"
)

// TestTLSConfigs: only internal/security/secure makes a tls.Config. Pointers to one may be passed on.
func TestTLSConfigs(t *testing.T) {
	r := checkout(t)
	for _, s := range r.product() {
		if s.dir == "internal/security/secure" {
			continue
		}
		imports := s.imports()
		pointed := make(map[ast.Expr]bool)
		for n := range ast.Preorder(s.ast) {
			switch n := n.(type) {
			case *ast.StarExpr:
				pointed[n.X] = true
			case *ast.SelectorExpr:
				name, ok := n.X.(*ast.Ident)
				if ok && n.Sel.Name == "Config" && imports[name.Name] == "crypto/tls" && !pointed[n] {
					t.Errorf("%s: a TLS configuration of its own; get one from internal/security/secure, so that no port and no client misses a rule", r.at(n))
				}
			}
		}
	}
}
