package project

import "slices"

// InventoryVerb is the helper's verb for Inventory.
const InventoryVerb = "inventory"

// Stored is a volume or a directory in which a project has, or had, data on a node.
type Stored struct {
	Group    string   `json:"application"`
	Services []string `json:"services,omitempty"`
	Name     string   `json:"name"` // for people
	// DataNames are its names in Service.Data, in a Step and in the record of a backup.
	DataNames []string `json:"dataNames,omitempty"`
	Path      string   `json:"path"`
	Bytes     uint64   `json:"bytes"`
	AtLeast   bool     `json:"atLeast,omitempty"`  // not all files were counted
	Leftover  bool     `json:"leftover,omitempty"` // nothing on the node uses it
	// Stray is set if it is empty, while its service has written this many bytes to its container.
	Stray uint64 `json:"stray,omitempty"`
	// Displaced marks a copy beside data that is in use. It may be all that can undo a restore.
	Displaced bool `json:"displaced,omitempty"`
	// External says that the project has not created it, so that it is never deleted.
	External bool `json:"external,omitempty"`
	// IsBorrowed says that another application has created it.
	IsBorrowed bool `json:"borrowed,omitempty"`
	// Kind is empty for a volume or a directory that its service declares.
	Kind StoredKind `json:"kind,omitempty"`
}

// A StoredKind is what only a node can tell about some data, and what decides whether a backup has it.
type StoredKind string

// The kinds.
const (
	OnNetwork   StoredKind = "network"    // on NFS, SMB or Ceph
	InContainer StoredKind = "container"  // in no mount. It has no Path
	OfSystem    StoredKind = "system"     // a path such as /var/log. It is not measured
	Undeclared  StoredKind = "undeclared" // data in one of Service.UndeclaredMounts
	Unchanged   StoredKind = "unchanged"  // an undeclared mount that is still the project's file
	// Unmanaged is a container or a volume of no application, on the node of a service that has the engine's socket. It has no Path.
	Unmanaged StoredKind = "unmanaged"
)

// IsNamed reports whether a name for people, or a name in Service.Data, stands for the data.
func (s Stored) IsNamed(name string) bool {
	return s.Name == name || slices.Contains(s.DataNames, name)
}

// IsKept reports whether the node keeps the data for the project when its containers are removed.
func (s Stored) IsKept() bool {
	return s.Kind != InContainer && s.Kind != OfSystem && s.Kind != Unmanaged
}

// An InventoryRequest asks for the data of one group, or of all.
type InventoryRequest struct {
	Group  string
	Delete []string // the paths of leftovers of Group, which go first
	// IsDetailed asks for as much about all groups as a request for one group gets.
	IsDetailed bool
}

// Details reports whether the reply tells the kinds of a group's data, and has what the group keeps outside its mounts.
func (r InventoryRequest) Details(group string) bool {
	return r.Group == group || r.Group == "" && r.IsDetailed
}

// An InventoryReply is the response to an InventoryRequest.
type InventoryReply struct {
	Stored  []Stored
	Failure string
}
