package project

import "io/fs"

// An Owner is who has a File, and its exact permissions. A File without an Owner is root's, and has its Mode.
type Owner struct {
	UID  int         `json:"uid"`
	GID  int         `json:"gid"`
	Perm fs.FileMode `json:"perm"`
	// Initial says that it is only who has checked the project out. A file that exists keeps the owner that it has.
	Initial bool `json:"initial,omitempty"`
}
