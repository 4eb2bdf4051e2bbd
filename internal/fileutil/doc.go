// Package fileutil reads and writes files.
//
// MkdirAll, WriteFile, Rename and SyncDir are durable: a power failure leaves either the old
// state or the new one. Text and ReadText read text as editors and shells save it: with a
// byte order mark, or in UTF-16.
package fileutil
