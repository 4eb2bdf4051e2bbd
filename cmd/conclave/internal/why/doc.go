// Package why implements conclave why and conclave status, which print what the server has found out
// about a resource or a namespace.
package why
