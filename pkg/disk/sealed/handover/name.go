package handover

// The open volume.
const (
	Name   = "corebox-state"
	Device = "/dev/mapper/" + Name
)
