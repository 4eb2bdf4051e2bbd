package fileutil

import (
	"slices"
	"strings"
	"syscall"
)

// notDamage lists the failures that say nothing about the content of a file.
var notDamage = []error{
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG,
	syscall.EACCES, syscall.EPERM, syscall.EROFS,
}

// Environmental reports whether a file operation failed for lack of a resource or a permission, and not
// because of damage. It compares texts, because the storage engines also report errors as panics.
func Environmental(err error) bool {
	return slices.ContainsFunc(notDamage, func(cause error) bool { return strings.Contains(err.Error(), cause.Error()) })
}
