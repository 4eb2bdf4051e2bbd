// Package auth implements auth, user, role and cert: authentication, RBAC and a small certificate
// authority.
//
// It may call cli, output, the SDK and internal/security/authority.
package auth
