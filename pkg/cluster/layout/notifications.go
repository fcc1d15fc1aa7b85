package layout

const (
	// Notifications has the webhook, whose URL is a credential, and what was sent to it.
	Notifications = Secrets + "notifications/"
	// Reboots + NODE is the ID of a boot that has ended in a planned reboot, under a lease.
	// Everybody reads it; a node writes its own.
	Reboots = Root + "reboots/"
)
