package project

import (
	"io/fs"
)

// OwnersKey is the key of a Definition that has the Owners of its files. Release 0.4.0 refuses a field of
// File that it does not know, and Compose ignores a key that begins with x-.
const OwnersKey = "x-corebox-owners"

// An Owner is who has a File, and its exact permissions. A File without an Owner is root's, and has its Mode.
type Owner struct {
	UID  int         `json:"uid"`
	GID  int         `json:"gid"`
	Perm fs.FileMode `json:"perm"`
	// Initial says that it is only who has checked the project out. A file that exists keeps the owner that it has.
	Initial bool `json:"initial,omitempty"`
}

// Owners returns the owners of a service's files, by path. A file need not have an Owner.
func (s Service) Owners() map[string]Owner { return get[map[string]Owner](s, OwnersKey) }

// WithOwners returns a service whose files have other Owners.
func (s Service) WithOwners(owners map[string]Owner) Service {
	if len(owners) == 0 {
		return s.without(OwnersKey)
	}
	return s.with(OwnersKey, encode(owners))
}
