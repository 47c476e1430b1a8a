// Package system hides the small differences between operating systems: error numbers, directories, limits and child processes.
// Sockets are in internal/net/socket, and locks in internal/files/filelock.
package system

import (
	"errors"
	"slices"
)

// IsRefused reports whether err means that nothing listens at an address.
func IsRefused(err error) bool { return isAny(err, refused) }

// IsReset reports whether err means that the peer has reset a connection.
func IsReset(err error) bool { return isAny(err, reset) }

// IsAddressInUse reports whether err means that another socket has the address.
func IsAddressInUse(err error) bool { return isAny(err, addressInUse) }

// IsDiskFull reports whether err means that a disk has no room.
func IsDiskFull(err error) bool { return isAny(err, diskFull) }

// IsOutOfFiles reports whether err means that the process may open no more files or sockets.
func IsOutOfFiles(err error) bool { return isAny(err, outOfFiles) }

// AcceptMayRecover reports whether accept may work again after err: a lack of resources, or an error of the pending connection,
// which accept reports as its own.
func AcceptMayRecover(err error) bool {
	return IsOutOfFiles(err) || IsReset(err) || isAny(err, passingAccept)
}

func isAny(err error, kinds []error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
