// Package fileutil reads and writes files, with the standard library only.
//
// MkdirAll, WriteFile, Rename and SyncDir are durable: a power failure leaves either the old
// state or the new one. Text, Lines and ReadText read text as editors and shells save it: with a
// byte order mark, in UTF-16, and with any line endings.
package fileutil
