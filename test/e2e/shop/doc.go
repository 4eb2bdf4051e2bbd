// Package shop runs examples/shop on the cluster of docs/production.md, under load and through failures.
package shop
