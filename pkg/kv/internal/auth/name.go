package auth

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maxNameBytes is bbolt's longest key: users and roles are stored under their names.
const maxNameBytes = 32 << 10

// CheckName returns an error for a user or role name that cannot be stored. Apply checks it
// too, so that such an entry in the log of an older version does not fail every flush.
func CheckName(name string) error {
	if len(name) > maxNameBytes {
		return status.Errorf(codes.InvalidArgument, "etcdserver: the length of the name is %d, the limit is %d", len(name), maxNameBytes)
	}
	return nil
}
