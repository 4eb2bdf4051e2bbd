// Package keeper is the process between a wrapper and its command on Linux. A wrapper that receives
// SIGKILL cannot end the command's processes, and the kernel ends only its direct child. The keeper
// adopts all of them, exits after the last one, and kills them if the wrapper has gone.
//
// The wrapper starts its own binary under the name Name. This package's init function then takes over,
// before most other packages are initialized. Keep its imports few, because each job of a queue pays
// for them.
//
// The only argument is the descriptor of a socket. The command is not among the arguments, so that a
// pattern that selects the wrapper for a signal does not select the keeper. The socket carries these lines:
//
//	wrapper: OWN-GROUP "PATH" "ARG"...   whether the command gets its own process group, and the command
//	keeper:  ERRNO ID "ENTRY"            the result of the start, and the keeper's name in /proc
//	keeper:  STATUS OTHERS               the command's wait status, and whether processes remain
//	wrapper: an empty line               the keeper may leave daemons, which are in another session than the command
package keeper
